// Compares what each client measured with its limit. The clients for which the fault has its own
// prediction are also compared with that, in report/verdict.ts.

import { reconnectMs } from './client-limits.js'
import { defaultDeadlines, maxResultDelayMs } from './probes/clients/protocol.js'
import { findOutageWindows, measureSeries, type PhaseTimes } from './probes/measure.js'
import type { Series } from './probes/samples.js'
import type { FaultRecord } from './record.js'
import type { Reason } from './report/drill-report.js'
import { formatMs } from './report/format.js'

type Fault = Pick<FaultRecord, 'planned' | 'victims' | 'budgets' | 'limits'>

/**
 * The series that count for a client. Requests from or to a victim show the fault itself. They
 * count only if there are no others, and the victim has kept its power and its network.
 */
export const selectClientSeries = (
  { planned, victims }: Fault,
  client: string,
  allSeries: readonly Series[],
): Series[] => {
  const series = allSeries.filter(({ probe }) => probe === client)
  const unaffected = series.filter(({ server = '' }) => !victims.includes(server))
  const losesVictims = planned.category === 'machine' || planned.category === 'network'

  return unaffected.length > 0 || losesVictims ? unaffected : series
}

/**
 * Whether the drill saw a client fail when it reverted the fault. That excludes a request that was
 * still running, and a new outage soon after an earlier one.
 */
const isFailingAt = ({ samples, intervalMs }: Series, atMs: number): boolean => {
  const [recentMs, knownMs] = [atMs - maxResultDelayMs, atMs - defaultDeadlines.totalMs]
  const hasRecentFailure = samples.some(
    (sample) => !sample.ok && !sample.void && sample.atMs >= recentMs && sample.atMs < knownMs,
  )
  const hasOpenOutage = findOutageWindows(samples).some(
    ({ fromMs, toMs = atMs }) => fromMs < recentMs && toMs + intervalMs >= atMs,
  )

  return hasRecentFailure && hasOpenOutage
}

/** The measurement ends after a success, so only the requests that ran then may have failed. */
const checkRecovery = (series: Series, { toMs }: PhaseTimes): Reason | undefined => {
  const samples = series.samples.filter((sample) => !sample.void)
  const firstFailure = samples[samples.findLastIndex(({ ok }) => ok) + 1]
  if (!firstFailure || firstFailure.atMs >= toMs - maxResultDelayMs) return undefined

  const client = series.probe
  return { kind: 'service-never-returned', says: `${client}: service did not recover`, client }
}

const checkDuringFault = (
  { planned, budgets }: Fault,
  series: Series,
  phases: PhaseTimes,
  limitMs: number | null,
): Reason | undefined => {
  const [result] = measureSeries(series, phases)
  const ipv4Client = series.probe.replace(/, IPv6$/, '')
  if (!result || limitMs === null || ipv4Client === planned.predicted.probe) return undefined

  const { repeats } = planned.predicted
  const outageMs = repeats ? result.longestMs : result.spanMs
  const measure = repeats ? 'without a success' : 'from first to last failure'
  const outage = `${series.probe}: ${formatMs(outageMs)} ${measure}`

  const isOverLimit = outageMs > limitMs + result.uncertaintyMs

  // A limit that is longer than the fault must not pass a client that never failed over. But if the
  // drill gave up on a client that was partly served, the failover may only have been late.
  const lastedUntilRevert = !repeats && isFailingAt(series, phases.healedMs ?? phases.toMs)
  const wasPartlyServed = result.longestMs < result.spanMs / 2
  if (lastedUntilRevert && !(isOverLimit && wasPartlyServed)) {
    const says = `${outage}, until the fault was reverted`
    return { kind: 'service-never-returned', says, client: series.probe }
  }

  const isReported = typeof budgets[ipv4Client] === 'number'
  return isOverLimit && !isReported
    ? { kind: 'outage-over-budget', says: `${outage}, limit ${formatMs(limitMs)}` }
    : undefined
}

/** A machine that returns can take traffic before it is ready for it. */
const checkAfterRevert = (
  series: Series,
  phases: PhaseTimes,
  limitMs: number | null,
): Reason | undefined => {
  const [, result] = measureSeries(series, phases)
  if (!result || limitMs === null) return undefined

  const allowedMs = Math.max(limitMs, reconnectMs)
  if (result.longestMs <= allowedMs + result.uncertaintyMs) return undefined

  const outage = `${formatMs(result.longestMs)} without a success after the revert`
  return {
    kind: 'outage-over-budget',
    says: `${series.probe}: ${outage}, limit ${formatMs(allowedMs)}`,
  }
}

/** A client without a limit may have only void samples, such as a controller's without the API. */
const checkSamples = (
  client: string,
  series: readonly Series[],
  { brokenMs, healedMs, toMs }: PhaseTimes,
  limitMs: number | null,
): Reason | undefined => {
  const kind = 'too-few-samples'
  const allSamples = series.flatMap(({ samples }) => samples)
  if (limitMs === null) {
    return allSamples.length > 0 ? undefined : { kind, says: `${client} has no samples` }
  }

  const revertMs = healedMs ?? toMs
  const samples = allSamples.filter(({ atMs }) => atMs >= brokenMs && atMs < revertMs)
  if (samples.every((sample) => sample.void)) {
    const cause = samples.at(-1)?.why
    const says = `${client} has no samples${cause ? ` (${cause})` : ''}, so its limit was not tested`
    return { kind, says }
  }

  // A sender that stops hides the failures of that time.
  const times = [brokenMs, ...samples.map(({ atMs }) => atMs).sort((a, b) => a - b), revertMs]
  const gapMs = times.reduce((max, atMs, i) => Math.max(max, atMs - (times[i - 1] ?? atMs)), 0)
  if (gapMs <= Math.max(maxResultDelayMs, (revertMs - brokenMs) / 2)) return undefined

  return { kind, says: `${client} has no samples for ${formatMs(gapMs)} of the fault` }
}

/**
 * Void samples hide the successes between two failures, so a few failures among them look like one
 * long outage. They prove none, and do not rule one out.
 */
const doubtIfMostlyVoid = (
  reason: Reason | undefined,
  { samples }: Series,
  { brokenMs, healedMs, toMs }: PhaseTimes,
): Reason | undefined => {
  const duringFault = samples.filter(({ atMs }) => atMs >= brokenMs && atMs < (healedMs ?? toMs))
  const voidCount = duringFault.filter((sample) => sample.void).length
  if (!reason || voidCount <= duringFault.length / 2) return reason

  const doubt = `${voidCount} of its ${duringFault.length} samples were not counted`
  return { kind: 'too-few-samples', says: `${reason.says}, but ${doubt}` }
}

const checkClient = (
  fault: Fault,
  client: string,
  limitMs: number | null,
  allSeries: readonly Series[],
  phases: PhaseTimes,
): Reason | undefined => {
  const series = selectClientSeries(fault, client, allSeries)
  const areSendersLost = series.length === 0 && allSeries.some(({ probe }) => probe === client)
  if (areSendersLost) return undefined

  const outageReasons = fault.planned.control
    ? []
    : [
        ...series.map((each) => checkRecovery(each, phases)),
        ...series.map((each) =>
          doubtIfMostlyVoid(checkDuringFault(fault, each, phases, limitMs), each, phases),
        ),
        ...series.map((each) => checkAfterRevert(each, phases, limitMs)),
      ]

  return (
    outageReasons.find((reason) => reason && reason.kind !== 'too-few-samples') ??
    outageReasons.find(Boolean) ??
    checkSamples(client, series, phases, limitMs)
  )
}

/** Returns at most one reason for each client. */
export const checkClients = (
  fault: Fault,
  allSeries: readonly Series[],
  phases: PhaseTimes,
): Reason[] =>
  Object.entries(fault.limits).flatMap(
    ([client, { ms }]) => checkClient(fault, client, ms, allSeries, phases) ?? [],
  )
