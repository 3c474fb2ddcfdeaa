import { type Clock, pause } from '../../../src/base/clock.js'

/** The time that the controllers get to react, on an idle computer and on a very busy one. */
const minReactionMs = 6000
const maxReactionMs = 60_000

/** A controller needs many requests, and waits in queues between them. */
const requestsPerReaction = 15

/**
 * Runs in real time while anything happens in a scenario, and ever faster once nothing does. So a
 * timeout of ten minutes takes seconds, but does not overtake a pod that is about to start.
 */
export class IdleClock implements Clock {
  private skippedMs = 0
  private busyUntilMs = performance.now()
  private lastSkipMs = 0
  private reactionMs = minReactionMs

  /** Something has happened, and will continue for `durationMs`. */
  noteActivity(durationMs = 0): void {
    this.busyUntilMs = Math.max(this.busyUntilMs, performance.now() + durationMs)
  }

  /** The time that a read from the API server has taken shows how busy the computer is. */
  noteLatency(latencyMs: number): void {
    const reactionMs = Math.min(latencyMs * requestsPerReaction, maxReactionMs)
    this.reactionMs = Math.max(this.reactionMs, reactionMs)
  }

  nowMs(): number {
    return performance.now() + this.skippedMs
  }

  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    await pause(ms, signal)

    const idleSinceMs = this.busyUntilMs + this.reactionMs
    const getSkipMs = (atMs: number): number => Math.max(0, atMs - idleSinceMs) ** 2 / 100

    const nowMs = performance.now()
    this.skippedMs += getSkipMs(nowMs) - getSkipMs(this.lastSkipMs)
    this.lastSkipMs = nowMs
  }
}
