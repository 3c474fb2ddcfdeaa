import { monotonicMs, pause } from '../base/clock.js'
import { whileWaiting } from '../base/waiting.js'
import { findOutageWindows } from './probes/measure.js'
import type { Measurement } from './probes/measurement.js'

const maxWaitMs = 60_000
const minPauseMs = 100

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
      const latestOutages = measurement
        .series(injectedMs, nowMs)
        .filter((series) => series.probe === 'new connection')
        .flatMap((series) => findOutageWindows(series.samples).slice(-1))

      const stableSinceMs = Math.max(
        startMs,
        ...latestOutages.map((outage) => outage.toMs ?? nowMs),
      )
      const stableForMs = nowMs - stableSinceMs
      if (stableForMs >= forMs) return

      await pause(Math.max(minPauseMs, forMs - stableForMs), signal)
    }
  }

  const waitsFor = `new connections to succeed for ${Math.round(forMs / 1000)} s in a row`
  await whileWaiting({ waitsFor, withinMs: deadlineMs - startMs }, measure)
}
