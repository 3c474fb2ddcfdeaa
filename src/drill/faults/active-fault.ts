import type { Problem } from '../../model/problem.js'
import type { Proof } from '../report/drill-report.js'

/**
 * Evidence that a fault is active or gone, with its time on the monotonic clock. If `proven` is
 * false, it is the last observation before the deadline.
 */
export interface TimedProof extends Proof {
  atMs: number
}

/**
 * The lifecycle of one fault on its machines, from preparation to the verified revert. Times are on
 * the monotonic clock.
 */
export interface ActiveFault {
  /** Stores the fault's files and starts the timer that reverts it automatically. */
  prepare(): Promise<void>
  inject(): Promise<{ atMs: number }>
  awaitEffect(deadlineMs: number): Promise<TimedProof>
  /** Can be called at any time and repeatedly, even after a partial injection. */
  undo(): Promise<{ atMs: number }>
  awaitUndone(deadlineMs: number): Promise<TimedProof>
  /** After the revert: why this fault does not count, and no other may follow. */
  readonly fatalProblem?: Problem | undefined
}

export interface OpenOptions {
  id: string
  /** The machine reverts the fault by itself after this time. */
  undoAfterMs: number
  /** Aborting stops the injection, but never a revert. */
  signal: AbortSignal
  random: () => number
}
