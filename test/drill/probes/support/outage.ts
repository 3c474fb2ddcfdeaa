import { expect } from 'vitest'
import type { Sample } from '../../../../src/drill/probes/samples.js'

/** A failure that a slow computer can cause at any time. */
export const isLate = ({ why = '' }: Sample): boolean =>
  why.endsWith(' timeout') || why === 'not sent'

/**
 * The target began to fail between `brokenMs` and `refusedMs`, and recovered between `mendedMs` and
 * `healedMs`. Checks this by the order of events alone: no request within the outage succeeded, and
 * none outside of it failed, unless it was late.
 */
export const expectOutage = (
  samples: readonly Sample[],
  times: { brokenMs: number; refusedMs: number; mendedMs: number; healedMs: number },
) => {
  const counted = samples.filter((sample) => !sample.void)
  const within = counted.filter(({ atMs }) => atMs > times.refusedMs && atMs < times.mendedMs)
  expect(within.filter(({ ok }) => !ok).length).toBeGreaterThan(0)
  expect(within.filter(({ ok, atMs, tookMs }) => ok && atMs + tookMs < times.mendedMs)).toEqual([])

  const outside = counted.filter(
    ({ atMs, tookMs }) => atMs + tookMs < times.brokenMs || atMs > times.healedMs,
  )
  expect(outside.filter((one) => !one.ok && !isLate(one))).toEqual([])
}
