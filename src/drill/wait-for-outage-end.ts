import { monotonicMs } from '../base/clock.js'
import { maxResultDelayMs } from './probes/clients/protocol.js'
import type { Measurement } from './probes/measurement.js'
import type { Sample } from './probes/samples.js'
import type { Prediction } from './report/drill-report.js'
import { waitWhile } from './wait-while.js'

/** Twice the time of the slowest common failover: a virtual IP whose lease lasts a minute. */
export const holdLimitMs = 120_000
/** A fault may outlast a limit by this factor, so that the drill sees the end of a slow failover. */
export const holdMargin = 1.25

/**
 * How long a fault may stay active while API requests fail: a little longer than the predicted
 * outage, and without a prediction long enough to tell a slow failover from none.
 */
export const getMaxHoldMs = (holdMs: number, { worstMs, unknown }: Prediction): number =>
  Math.max(holdMs, unknown ? holdLimitMs : Math.min(holdLimitMs, holdMargin * (worstMs ?? 0)))

interface ProbeChoice {
  probe: string
  /** Their requests are ignored. */
  victims: readonly string[]
}

const listRecentSamples = (measurement: Measurement, { probe, victims }: ProbeChoice): Sample[] =>
  measurement
    .series(monotonicMs() - maxResultDelayMs, monotonicMs())
    .filter((series) => [probe, `${probe}, IPv6`].includes(series.probe))
    .filter((series) => !victims.includes(series.server ?? ''))
    .flatMap(({ samples }) => samples)

/** Whether every recent request of this probe has failed. */
export const isProbeDown = (measurement: Measurement, choice: ProbeChoice): boolean => {
  const samples = listRecentSamples(measurement, choice)
  return samples.length > 0 && samples.every(({ ok }) => !ok)
}

/** Waits while this probe's requests fail, at most until `untilMs`. */
export const waitForOutageEnd = (
  measurement: Measurement,
  { untilMs, ...choice }: ProbeChoice & { untilMs: number },
  signal: AbortSignal,
): Promise<void> =>
  waitWhile(
    `the requests of "${choice.probe}" to succeed again`,
    () => listRecentSamples(measurement, choice).some(({ ok }) => !ok),
    untilMs,
    signal,
  )
