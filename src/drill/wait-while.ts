import { monotonicMs, pause } from '../base/clock.js'
import { whileWaiting } from '../base/waiting.js'

const pollIntervalMs = 250

/** Returns when `condition` is false, at `untilMs` of the monotonic clock, or on abort. */
export const waitWhile = (
  waitsFor: string,
  condition: () => boolean,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> =>
  whileWaiting({ waitsFor, withinMs: untilMs - monotonicMs() }, async () => {
    while (!signal.aborted && monotonicMs() < untilMs && condition()) {
      await pause(pollIntervalMs, signal)
    }
  })
