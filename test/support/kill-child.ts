import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'

/**
 * Kills a child process and waits for it to exit. Returns at once if it has already exited, because
 * there will be no further event.
 */
export const killChildProcess = async (child: ChildProcess): Promise<void> => {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exit = once(child, 'exit')
  child.kill('SIGKILL')
  await exit
}
