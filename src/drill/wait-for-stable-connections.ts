import { monotonicMs, pause } from '../base/clock.js'
import { whileWaiting } from '../base/waiting.js'
import { maxResultDelayMs } from './probes/clients/protocol.js'
import { findOutageWindows } from './probes/measure.js'
import type { Measurement } from './probes/measurement.js'
import type { Series } from './probes/samples.js'

const maxWaitMs = 60_000
const minPauseMs = 100

/**
 * The time up to which every request since `fromMs` has a result. A gap in the samples is a request
 * that hangs.
 */
const findCompleteUntilMs = ({ samples, intervalMs }: Series, fromMs: number): number => {
  let completeUntilMs = fromMs
  for (const { atMs } of samples) {
    if (atMs > completeUntilMs + 1.5 * intervalMs) break
    completeUntilMs = Math.max(completeUntilMs, atMs)
  }

  return completeUntilMs
}

/**
 * How long the requests of all series have succeeded without a failure, since `startMs` at the
 * earliest. The time from the first request that hangs does not count, because it may still fail.
 */
export const getStableDurationMs = (
  series: readonly Series[],
  startMs: number,
  nowMs: number,
): number => {
  const latestOutages = series.flatMap(({ samples }) => findOutageWindows(samples).slice(-1))
  const sinceMs = Math.max(startMs, ...latestOutages.map((outage) => outage.toMs ?? nowMs))

  const mayHangFromMs = Math.max(sinceMs, nowMs - maxResultDelayMs)
  const untilMs = Math.min(nowMs, ...series.map((each) => findCompleteUntilMs(each, mayHangFromMs)))

  return untilMs - sinceMs
}

/**
 * Continues to measure until new connections have succeeded for `forMs` without a failure, at most
 * for a minute and until `untilMs`.
 */
export const waitForStableConnections = async (
  measurement: Measurement,
  { brokenMs: injectedMs, forMs, untilMs }: { brokenMs: number; forMs: number; untilMs: number },
  signal: AbortSignal,
): Promise<void> => {
  const startMs = monotonicMs()
  const deadlineMs = Math.min(untilMs, startMs + maxWaitMs)

  const measure = async (): Promise<void> => {
    while (!signal.aborted && monotonicMs() < deadlineMs) {
      const nowMs = monotonicMs()
      const series = measurement
        .series(injectedMs, nowMs)
        .filter(({ probe }) => probe === 'new connection')

      const stableForMs = getStableDurationMs(series, startMs, nowMs)
      if (stableForMs >= forMs) return

      await pause(Math.max(minPauseMs, forMs - stableForMs), signal)
    }
  }

  const waitsFor = `new connections to succeed for ${Math.round(forMs / 1000)} s in a row`
  await whileWaiting({ waitsFor, withinMs: deadlineMs - startMs }, measure)
}
