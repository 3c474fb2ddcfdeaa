import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'

/**
 * Kills a child process and waits for its end. Returns at once if it has already ended, because
 * there will be no further event.
 */
export const endChild = async (child: ChildProcess): Promise<void> => {
  if (child.exitCode !== null || child.signalCode !== null) return
  const gone = once(child, 'exit')
  child.kill('SIGKILL')
  await gone
}
