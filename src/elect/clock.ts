// Deadline arithmetic on two clocks. The monotonic clock stops while the machine is suspended, but
// a lease keeps expiring, so the boot clock is consulted too.

import type { Instant } from '../base/clock.js'

/** The time between two instants, by the monotonic or the boot clock, whichever advanced more. */
export const getMsBetween = (from: Instant, to: Instant): number =>
  Math.max(to.monoMs - from.monoMs, to.bootMs - from.bootMs)

export const addToInstant = (from: Instant, ms: number): Instant => ({
  monoMs: from.monoMs + ms,
  bootMs: from.bootMs + ms,
})

/** The time until a deadline, by whichever clock advanced more. Negative once it has passed. */
export const getMsUntil = (deadline: Instant, now: Instant): number =>
  Math.min(deadline.monoMs - now.monoMs, deadline.bootMs - now.bootMs)
