import { monotonicMs } from '../base/clock.js'
import { maxResultDelayMs } from './probes/clients/protocol.js'
import type { Measurement } from './probes/measurement.js'
import type { Prediction } from './report/drill-report.js'
import { waitWhile } from './wait-while.js'

const holdLimitMs = 120_000
const unpredictedHoldMs = 60_000

/**
 * How long a fault may stay active while requests fail: 25% longer than the predicted outage, so
 * that the drill sees the end of a slow failover. Without a prediction, a minute tells a slow
 * failover from none.
 */
export const getMaxHoldMs = (holdMs: number, { worstMs, unknown }: Prediction): number =>
  Math.max(holdMs, unknown ? unpredictedHoldMs : Math.min(holdLimitMs, 1.25 * (worstMs ?? 0)))

/**
 * Waits while this probe's requests fail, at most until `untilMs`. Ignores the victims' requests.
 */
export const waitForOutageEnd = async (
  measurement: Measurement,
  { probe, victims, untilMs }: { probe: string; victims: readonly string[]; untilMs: number },
  signal: AbortSignal,
): Promise<void> => {
  const probeNames = [probe, `${probe}, IPv6`]
  const hasRecentFailure = (): boolean =>
    measurement
      .series(monotonicMs() - maxResultDelayMs, monotonicMs())
      .filter((series) => probeNames.includes(series.probe))
      .filter((series) => !victims.includes(series.server ?? ''))
      .some((series) => series.samples.some(({ ok }) => !ok))

  await waitWhile(`the requests of "${probe}" to succeed again`, hasRecentFailure, untilMs, signal)
}
