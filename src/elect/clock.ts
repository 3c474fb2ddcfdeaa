import type { Instant } from '../base/clock.js'

/** Time between two points, on the clock that advanced more. */
export const elapsedMs = (from: Instant, to: Instant): number =>
  Math.max(to.monoMs - from.monoMs, to.bootMs - from.bootMs)

export const after = (from: Instant, ms: number): Instant => ({
  monoMs: from.monoMs + ms,
  bootMs: from.bootMs + ms,
})

/** Time left until a point, on the clock that advanced more. Negative after the point. */
export const leftMs = (until: Instant, now: Instant): number =>
  Math.min(until.monoMs - now.monoMs, until.bootMs - now.bootMs)
