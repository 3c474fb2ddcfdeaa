import type { Instant } from '../base/clock.js'

/** Limits for COMMAND, unless the elector extends them. */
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
      mark: string
      graceMs: number
      deadlines: Deadlines
    }
  | { say: 'feed'; deadlines: Deadlines }
  /** End COMMAND: SIGTERM now, SIGKILL after `graceMs`. The deadlines still apply. */
  | { say: 'stop'; graceMs: number }
  | { say: 'kill' }

/** Messages from the guard to the elector. */
export type FromGuard =
  /**
   * `deathSignal` = the kernel kills COMMAND if its guard dies. False if setpriv (util-linux) is
   * not installed.
   */
  | { say: 'ready'; deathSignal: boolean }
  | { say: 'started'; pid: number }
  /** COMMAND was not started. `late` = only because the lease was already too old. */
  | { say: 'failed'; reason: string; late?: boolean }
  | {
      say: 'signalled'
      signal: 'SIGTERM' | 'SIGKILL'
      why: 'asked' | 'deadline' | 'alone' | 'leftover'
    }
  /** No process of COMMAND runs any more. */
  | { say: 'ended'; code: number | null; signal: NodeJS.Signals | null }

export const lineOf = (message: ToGuard | FromGuard): string => `${JSON.stringify(message)}\n`

/** Calls `each` for each complete line of a stream, independent of its chunks. */
export const eachLine = (each: (line: string) => void): ((chunk: Buffer | string) => void) => {
  let held = ''
  return (chunk) => {
    const parts = (held + chunk.toString()).split('\n')
    held = parts.pop() ?? ''
    for (const part of parts) if (part) each(part)
  }
}
