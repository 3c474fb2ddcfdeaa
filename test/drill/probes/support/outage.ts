import { expect } from 'vitest'
import type { Sample } from '../../../../src/drill/probes/samples.js'

/** A failure that a slow computer can cause at any time. */
export const isLate = ({ why = '' }: Sample): boolean =>
  why.endsWith(' timeout') || why === 'not sent'

/**
 * The target began to fail between `brokenMs` and `refusedMs`, and recovered between `revertedMs`
 * and `healedMs`. Checks this by the order of events alone: no request within the outage succeeded,
 * and none outside of it failed, unless it was late.
 */
export const expectOutage = (
  samples: readonly Sample[],
  times: { brokenMs: number; refusedMs: number; revertedMs: number; healedMs: number },
) => {
  const validSamples = samples.filter((sample) => !sample.void)
  const duringOutage = validSamples.filter(
    ({ atMs }) => atMs > times.refusedMs && atMs < times.revertedMs,
  )
  expect(duringOutage.filter(({ ok }) => !ok).length).toBeGreaterThan(0)
  expect(
    duringOutage.filter(({ ok, atMs, tookMs }) => ok && atMs + tookMs < times.revertedMs),
  ).toEqual([])

  const outsideOutage = validSamples.filter(
    ({ atMs, tookMs }) => atMs + tookMs < times.brokenMs || atMs > times.healedMs,
  )
  expect(outsideOutage.filter((sample) => !sample.ok && !isLate(sample))).toEqual([])
}
