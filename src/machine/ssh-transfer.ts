import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fallBackTo } from '../base/trace.js'
import { keepTail } from './output.js'

/** A transfer without progress is aborted after this time. */
export const stallMs = 60_000
export const stallReason = `no progress for ${stallMs / 1000} s`

export interface SshTransfer {
  child: ChildProcessWithoutNullStreams
  /** Call it whenever bytes have moved. Otherwise, the process is killed after `stallMs`. */
  reportProgress(): void
  /** `exit` is null if the process was killed. Rejects if it could not start. */
  ending: Promise<{ exit: number | null; stderr: string; hasStalled: boolean }>
}

/** Starts an `ssh` whose time is limited only by its progress. `argv` ends with the host. */
export const startSshTransfer = (
  [program, ...args]: readonly [string, ...string[]],
  command: string,
): SshTransfer => {
  const child = spawn(program, [...args, command])
  const getStderr = keepTail([child.stderr])
  // If the command exits early, its own error is the reason, not the closed pipe.
  child.stdin.on('error', fallBackTo(undefined))

  let hasStalled = false
  const timer = setTimeout(() => {
    hasStalled = true
    child.kill('SIGKILL')
  }, stallMs)

  const ending = once(child, 'close')
    .then(([exit]) => ({ exit, stderr: getStderr(), hasStalled }))
    .finally(() => clearTimeout(timer))

  return { child, reportProgress: () => void timer.refresh(), ending }
}
