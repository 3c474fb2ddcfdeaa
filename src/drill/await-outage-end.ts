import { monotonicMs, pause } from '../base/clock.js'
import type { Measurement } from './probes/measurement.js'
import type { Prediction } from './report/drill-report.js'

/** A request that hangs is reported as failed only two seconds after its start. */
const recentMs = 4000
const everyMs = 250
const mostHoldMs = 120_000

/**
 * How long a fault may stay while clients fail: a quarter longer than predicted, so that the end of
 * a slow failover is seen.
 */
export const longestHoldMs = (holdMs: number, { worstMs }: Prediction): number =>
  Math.max(holdMs, Math.min(mostHoldMs, 1.25 * (worstMs ?? 0)))

/**
 * Waits while requests of this class fail, at most until `untilMs`. Requests of the affected
 * machines do not count.
 */
export const waitForOutageEnd = async (
  measurement: Measurement,
  { probe, victims, untilMs }: { probe: string; victims: readonly string[]; untilMs: number },
  signal: AbortSignal,
): Promise<void> => {
  const fails = (): boolean =>
    measurement
      .series(monotonicMs() - recentMs, monotonicMs())
      .some(
        (one) =>
          [probe, `${probe}, IPv6`].includes(one.probe) &&
          !victims.includes(one.server ?? '') &&
          one.samples.some(({ ok }) => !ok),
      )

  while (!signal.aborted && monotonicMs() < untilMs && fails()) await pause(everyMs, signal)
}
