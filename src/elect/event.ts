import type { Holder } from './lock.js'

/** The events that `quorate elect` reports. COMMAND is the user's command. */
export type ElectEvent =
  /** Another process holds the lock, or no one does for a moment. Sent only after a change. */
  | { type: 'standing-by'; holder?: Holder }
  | { type: 'unreachable'; endpoint: string; reason: string }
  | { type: 'elected'; token: string; ttlMs: number }
  | { type: 'started'; pid: number }
  /** `leftMs` is the time until COMMAND gets SIGTERM. */
  | { type: 'renewal-failed'; endpoint: string; reason: string; leftMs: number }
  /** The guard, a watchdog process, has signalled COMMAND. */
  | {
      type: 'ending'
      signal: 'SIGTERM' | 'SIGKILL'
      /**
       * asked: a requested stop. deadline: the lease is about to expire. alone: the elector has
       * exited. leftover: COMMAND has exited, but left processes behind.
       */
      why: 'asked' | 'deadline' | 'alone' | 'leftover'
    }
  | { type: 'ended'; code: number | null; signal: string | null }
  /** The lock was lost while COMMAND was still running. */
  | { type: 'lost'; reason: 'taken' | 'not renewed' }
  /**
   * The lease expired and COMMAND cannot be killed: now only the fencing token protects the data.
   */
  | { type: 'stuck'; overMs: number }
  /**
   * An earlier elector on this machine was killed together with its guard. These processes were
   * still running.
   */
  | { type: 'orphans-ended'; pids: number[] }
  /** setpriv (util-linux) is not installed: if the guard is killed, COMMAND continues to run. */
  | { type: 'no-death-signal' }
  | { type: 'released' }
  | { type: 'release-failed'; reason: string }
  | { type: 'status-failed'; reason: string }
  | { type: 'hook-failed'; hook: string; reason: string }

export type EmitElect = (event: ElectEvent) => void
