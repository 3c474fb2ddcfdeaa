import { monotonicMs, pause } from '../base/clock.js'
import { describeError } from '../base/reason.js'
import type { Measurement } from './probes/measurement.js'
import type { Interval } from './probes/samples.js'
import type { FaultRecord } from './record.js'

/** A machine that has sent no report after this time is silent. */
const reportWithinMs = 2500

/** The last reports are still on their way when the observation ends. */
const waitForReports = async (
  measurement: Measurement,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> => {
  const startMs = monotonicMs()
  const isBehind = (): boolean =>
    measurement.intervals().unseen.some(({ fromMs, toMs }) => fromMs < untilMs && toMs >= startMs)

  while (!signal.aborted && monotonicMs() < startMs + reportWithinMs && isBehind()) {
    await pause(50, signal)
  }
}

/**
 * Puts into the record who had the virtual IP in a period. `endWatch` supplies that for a victim
 * that was frozen.
 */
export const recordHolders = async (
  record: FaultRecord,
  measurement: Measurement,
  { fromMs, untilMs }: { fromMs: number; untilMs: number },
  endWatch: (() => Promise<Interval[]>) | undefined,
  signal: AbortSignal,
): Promise<void> => {
  if (record.oneHolder) await waitForReports(measurement, untilMs, signal)
  const fromOutside = await endWatch?.().catch((error: unknown) => {
    record.notes.push(`not seen: the address after the thaw (${describeError(error)})`)
    return undefined
  })

  const within = (one: Interval): boolean => one.toMs >= fromMs && one.fromMs <= untilMs
  const { owners, unseen } = measurement.intervals()
  record.owners = (
    fromOutside
      ? [...owners.filter(({ label }) => label !== record.victims[0]), ...fromOutside]
      : owners
  ).filter(within)

  if (fromOutside) record.thawSeen = true
  if (record.oneHolder) {
    record.oneHolder.unseen = unseen.filter(
      (one) => within(one) && record.mayHold.includes(one.label),
    )
  }
}
