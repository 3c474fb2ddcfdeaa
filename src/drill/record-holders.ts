import { monotonicMs, pause } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import type { Measurement } from './probes/measurement.js'
import type { Interval } from './probes/samples.js'
import type { FaultRecord } from './record.js'

/** A machine that sends no report within this time counts as unreachable. */
const reportTimeoutMs = 2500

/** Waits for the address reports that are still in flight when the measurement ends. */
const waitForReports = async (
  measurement: Measurement,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> => {
  const startMs = monotonicMs()
  const hasPendingReports = (): boolean =>
    measurement.intervals().unseen.some(({ fromMs, toMs }) => fromMs < untilMs && toMs >= startMs)

  while (!signal.aborted && monotonicMs() < startMs + reportTimeoutMs && hasPendingReports()) {
    await pause(50, signal)
  }
}

/**
 * Records which machines held the virtual IP during a period. A frozen victim cannot report, so
 * `stopWatch` returns its intervals as observed from outside.
 */
export const recordHolders = async (
  record: FaultRecord,
  measurement: Measurement,
  { fromMs, untilMs }: { fromMs: number; untilMs: number },
  stopWatch: (() => Promise<Interval[]>) | undefined,
  signal: AbortSignal,
): Promise<void> => {
  // To verify that there never were two holders, gaps in the sampling (`unseen`) matter too. So
  // wait for late reports, and record the gaps that remain.
  if (record.oneHolder) await waitForReports(measurement, untilMs, signal)

  const frozenVictimIntervals = await stopWatch?.().catch((error: unknown) => {
    record.notes.push(`not seen: the address after the thaw (${describeError(error)})`)
    return undefined
  })

  const overlapsPeriod = (interval: Interval): boolean =>
    interval.toMs >= fromMs && interval.fromMs <= untilMs
  const { owners: holderIntervals, unseen: samplingGaps } = measurement.intervals()

  if (frozenVictimIntervals) {
    const otherHolderIntervals = holderIntervals.filter(({ label }) => label !== record.victims[0])
    record.owners = [...otherHolderIntervals, ...frozenVictimIntervals].filter(overlapsPeriod)
    record.thawSeen = true
  } else {
    record.owners = holderIntervals.filter(overlapsPeriod)
  }

  const { brokenMs = fromMs, healedMs = untilMs } = record.moments
  const unwatched = samplingGaps
    .filter((gap) => gap.fromMs <= brokenMs && gap.toMs >= healedMs)
    .map(({ label }) => label)
    .filter((name) => record.mayHold.includes(name) && !record.victims.includes(name))
  if (unwatched.length > 0) record.unwatched = unwatched

  if (record.oneHolder) {
    record.oneHolder.unseen = samplingGaps.filter(
      (interval) => overlapsPeriod(interval) && record.mayHold.includes(interval.label),
    )
  }
}
