import { monotonicMs, pause } from '../base/clock.js'
import { windowsOf } from './probes/measure.js'
import type { Measurement } from './probes/measurement.js'

const probe = 'new connection'
const cleanWithinMs = 60_000
const leastPauseMs = 100

/**
 * Continues to measure until new connections have succeeded for `forMs` without a failure, at most
 * for a minute and until `untilMs`.
 */
export const waitForClean = async (
  measurement: Measurement,
  { brokenMs, forMs, untilMs }: { brokenMs: number; forMs: number; untilMs: number },
  signal: AbortSignal,
): Promise<void> => {
  const startMs = monotonicMs()
  while (!signal.aborted && monotonicMs() < Math.min(untilMs, startMs + cleanWithinMs)) {
    const nowMs = monotonicMs()
    const series = measurement.series(brokenMs, nowMs).filter((one) => one.probe === probe)
    const last = series.flatMap((one) => windowsOf(one.samples).at(-1) ?? [])
    const cleanMs = nowMs - Math.max(startMs, ...last.map((one) => one.toMs ?? nowMs))
    if (cleanMs >= forMs) return

    await pause(Math.max(leastPauseMs, forMs - cleanMs), signal)
  }
}
