// The protocol between `quorate elect` (the elector) and its guard: the watchdog process that runs
// the user's command (COMMAND). `say` is the message type.

import type { Instant } from '../base/clock.js'
import { LineSplitter } from '../machine/output.js'

/** When the guard signals COMMAND, unless the elector extends the deadlines first. */
export interface Deadlines {
  /** SIGTERM. */
  termAt: Instant
  /** SIGKILL. */
  killAt: Instant
}

/** Messages from the elector to the guard, one JSON value per line. */
export type ToGuard =
  | {
      say: 'start'
      command: string[]
      env: Record<string, string>
      /** A `NAME=value` environment entry that identifies COMMAND's descendants. */
      mark: string
      graceMs: number
      deadlines: Deadlines
    }
  /** Extend the deadlines after a lease renewal. */
  | { say: 'feed'; deadlines: Deadlines }
  /** Stop COMMAND: SIGTERM now, SIGKILL after `graceMs`. The deadlines still apply. */
  | { say: 'stop'; graceMs: number }
  | { say: 'kill' }

/** Messages from the guard to the elector. */
export type FromGuard =
  /**
   * `deathSignal` says whether the kernel kills COMMAND if its guard dies. False if setpriv
   * (util-linux) is not installed.
   */
  | { say: 'ready'; deathSignal: boolean }
  | { say: 'started'; pid: number }
  /** COMMAND was not started. `late` is set if the only reason was that the lease was too old. */
  | { say: 'failed'; reason: string; late?: boolean }
  | {
      say: 'signalled'
      signal: 'SIGTERM' | 'SIGKILL'
      /**
       * asked: a requested stop. deadline: the lease is about to expire. alone: the elector has
       * exited. leftover: COMMAND has exited, but left processes behind.
       */
      why: 'asked' | 'deadline' | 'alone' | 'leftover'
    }
  /** All of COMMAND's processes have exited. */
  | { say: 'ended'; code: number | null; signal: NodeJS.Signals | null }

export const encodeGuardMessage = (message: ToGuard | FromGuard): string =>
  `${JSON.stringify(message)}\n`

/** Returns a stream data handler that calls `onLine` for each complete, non-empty line. */
export const createGuardLineReader = (
  onLine: (line: string) => void,
): ((chunk: Buffer) => void) => {
  const lines = new LineSplitter((line) => line && onLine(line))
  return (chunk) => lines.push(chunk)
}
