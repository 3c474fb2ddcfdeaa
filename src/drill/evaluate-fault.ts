import { joinNames } from '../base/join-names.js'
import { checkClients } from './evaluate-clients.js'
import { evaluateVipHolders } from './evaluate-holders.js'
import { evaluateHistory } from './history/evaluate.js'
import { type RecordedFault, readHistory } from './history/store.js'
import {
  findWorstSeries,
  measureClassesAndMachines,
  measureSeries,
  type PhaseTimes,
} from './probes/measure.js'
import type { Series } from './probes/samples.js'
import {
  buildApplicationLane,
  buildIntervalLane,
  buildOwnerLanes,
  buildProbeLane,
  createTimeline,
} from './probes/timeline.js'
import {
  buildEmptyFaultReport,
  type FaultRecord,
  type PlannedFault,
  readFaultRecord,
  readSamples,
} from './record.js'
import { evaluateApplication } from './report/application-verdict.js'
import type { FaultReport, FaultTimes, Reason, Timeline } from './report/drill-report.js'
import { listMachineDomains } from './report/machine-domains.js'
import { evaluateFault, getPrimaryProbe, type UnevaluatedFault } from './report/verdict.js'

/** Undefined if the fault was never injected, or if its measurement did not finish. */
const toPhases = (moments: FaultRecord['moments']): PhaseTimes | undefined => {
  const { plannedMs, armedMs, brokenMs, healedMs, toMs } = moments
  if (brokenMs === undefined || toMs === undefined) return undefined

  return { fromMs: armedMs ?? plannedMs, brokenMs, healedMs: healedMs ?? toMs, toMs }
}

const buildFaultTimeline = (
  record: FaultRecord,
  series: readonly Series[],
  fromMs: number,
  toMs: number,
): Timeline => {
  const { owners, mayHold, leaders, moments, redundancy } = record
  const lanes = [
    ...series.map((probeSeries) => buildProbeLane(probeSeries, fromMs, toMs)),
    ...(mayHold.length > 0 ? buildOwnerLanes(owners, mayHold, fromMs, toMs) : []),
    ...leaders.map(({ name, intervals }) =>
      buildIntervalLane('leader', name, intervals, 'holder', fromMs, toMs),
    ),
  ]

  const redundancyLostMs = moments.effectiveMs ?? moments.brokenMs
  if (redundancyLostMs !== undefined) {
    const degradedInterval = {
      fromMs: redundancyLostMs,
      toMs: moments.redundancyBackMs ?? toMs,
      label: redundancy.back ? 'redundancy' : 'not back',
    }

    lanes.push(
      buildIntervalLane('redundancy', 'redundancy', [degradedInterval], 'missing', fromMs, toMs),
    )
  }

  return createTimeline(fromMs, toMs, lanes)
}

const getFaultTimes = ({ moments, effectProof }: FaultRecord): FaultTimes => {
  const { plannedMs, armedMs, brokenMs, healedMs, redundancyBackMs } = moments
  // If the fault had no visible effect, everything is evaluated from the time of the injection.
  const effectiveMs = moments.effectiveMs ?? (effectProof.proven ? undefined : brokenMs)
  return {
    plannedMs,
    ...(armedMs === undefined ? {} : { armedMs }),
    ...(effectiveMs === undefined ? {} : { effectiveMs }),
    ...(healedMs === undefined ? {} : { healedMs }),
    ...(redundancyBackMs === undefined ? {} : { redundancyBackMs }),
  }
}

const getStopReason = (record: FaultRecord): Reason | undefined => {
  if (record.state === 'open') {
    return {
      kind: 'not-run',
      says: 'the drill was interrupted before this fault could be evaluated',
    }
  }

  return record.stopped === undefined
    ? undefined
    : { kind: 'not-run', says: `the fault ended early: ${record.stopped}` }
}

export const buildNotRunReport = (planned: PlannedFault, reason: string): FaultReport => {
  const draft = buildEmptyFaultReport(planned, reason)
  return {
    ...draft,
    ...evaluateFault(draft),
    verdict: 'not-evaluated',
    reasons: [{ kind: 'not-run', says: reason }],
  }
}

/**
 * Calculates the report of one fault from its records alone, so the same records always give the
 * same verdict. A fault that ended early never passes: it is `fail` if the records already violate
 * an invariant, otherwise `not-evaluated`. Throws no-recorded-run or record-damaged.
 */
export const evaluateRecordedFault = async ({
  directory,
}: Pick<RecordedFault, 'directory'>): Promise<FaultReport | undefined> => {
  const record = await readFaultRecord(directory)
  if (!record) return undefined

  const [{ history, gaps }, allSeries] = await Promise.all([
    readHistory(directory),
    readSamples(directory),
  ])
  // A killed drill leaves gaps too, but its record is still open.
  if (record.state === 'done' && gaps.length > 0) {
    return buildNotRunReport(record.planned, `its records are incomplete: ${gaps.join('; ')}`)
  }

  const series = allSeries.filter(({ application }) => !application)
  const safety = evaluateHistory(history, { comparesHashes: !record.withoutEtcd })

  const { planned, moments, victims, budgets } = record
  const phases = toPhases(moments)
  const fromMs = phases?.fromMs ?? moments.plannedMs
  const toMs = Math.max(phases?.toMs ?? moments.plannedMs, moments.redundancyBackMs ?? 0)

  const virtualIp = evaluateVipHolders(record)
  const measured = phases ? measureClassesAndMachines(series, phases, { victims, budgets }) : []
  const mainProbe = getPrimaryProbe({ predicted: planned.predicted, measured })
  const hasOutage = (mainProbe?.failed ?? 0) > 0

  const draft: Omit<FaultReport, 'verdict' | 'reasons'> = {
    ...buildEmptyFaultReport(planned, 'not reached'),
    victim: { role: planned.role, machines: victims },
    domains: record.domains,
    ...(record.apiExpected ? { apiExpected: record.apiExpected } : {}),
    measured,
    limits: record.limits,
    ...(hasOutage && planned.findings ? { explainedBy: planned.findings } : {}),
    times: getFaultTimes(record),
    effectProof: record.effectProof,
    undoProof: record.undoProof,
    safety: {
      verdict: safety.verdict,
      properties: safety.properties,
      acknowledgedWrites: safety.counts.acknowledgedWrites,
    },
    ...(virtualIp ? { virtualIp } : {}),
    redundancy: record.redundancy,
    timeline: buildFaultTimeline(record, series, fromMs, toMs),
  }

  const fullDraft = phases ? withApplications(draft, record, allSeries, phases) : draft
  const reasons = phases ? [...checkClients(record, series, phases), ...listBlindSpots(record)] : []
  return withFinalVerdict(record, fullDraft, evaluateFault(draft, reasons))
}

/** What the drill could not see, so that the absence of a violation there means nothing. */
const listBlindSpots = (record: FaultRecord): Reason[] => {
  const { mayHold, owners, unwatched, unread, untestedEndpoint } = record
  const reasons: Reason[] = []
  if (unwatched) {
    const says = `it is unknown whether ${joinNames(unwatched)} held the virtual IP`
    reasons.push({ kind: 'virtual-ip-unknown', says })
  } else if (mayHold.length > 0 && owners.length === 0) {
    reasons.push({ kind: 'virtual-ip-unknown', says: 'no holder of the virtual IP was seen' })
  }

  if (unread) {
    const says = `the written data could not be read from ${joinNames(unread)}`
    reasons.push({ kind: 'safety-unknown', says })
  }

  if (untestedEndpoint) {
    const says = `the endpoint was not tested: ${untestedEndpoint}`
    reasons.push({ kind: 'endpoint-not-tested', says })
  }

  return reasons
}

/** Adds the verdict and the timeline lane of each probed application. */
const withApplications = (
  fault: UnevaluatedFault,
  { applications, victims }: FaultRecord,
  allSeries: readonly Series[],
  phases: PhaseTimes,
): UnevaluatedFault => {
  if (!applications) return fault

  // Requests from a lost machine say nothing about what the others get.
  const { timeline, domains } = fault
  const lostMachines = listMachineDomains(domains)
  const usableSeries = allSeries.filter(({ server = '' }) => !lostMachines.includes(server))

  const evaluations = applications.facts.map((facts) => {
    const series = usableSeries.filter(
      ({ probe, application }) => application && probe === facts.url,
    )
    const worst = findWorstSeries(series, phases, victims)
    const probeResults = worst ? measureSeries(worst, phases) : []
    return { worst, result: evaluateApplication(facts, fault, probeResults, applications.limitMs) }
  })

  const lanes = evaluations
    .map(({ worst }) => worst)
    .filter((series) => series !== undefined)
    .map((series) => buildApplicationLane(series, timeline.fromMs, timeline.toMs))

  return {
    ...fault,
    applications: evaluations.map(({ result }) => result),
    timeline: { ...timeline, lanes: [...lanes, ...timeline.lanes] },
  }
}

/**
 * Adds the verdict, overriding it for reasons that only the record shows: the fault ended early,
 * Kubernetes did not react to it, or a check that should have detected it did not fail.
 */
const withFinalVerdict = (
  record: FaultRecord,
  draft: Omit<FaultReport, 'verdict' | 'reasons'>,
  evaluation: Pick<FaultReport, 'verdict' | 'reasons'>,
): FaultReport => {
  const stopReason = getStopReason(record)
  if (stopReason) {
    // If the fault ended early, missing results mean nothing, but violated invariants still count.
    const violations = evaluation.reasons.filter((reason) => reason.kind === 'safety-violated')
    return {
      ...draft,
      verdict: violations.length > 0 ? 'fail' : 'not-evaluated',
      reasons: [stopReason, ...violations],
    }
  }

  const { reactionProof, claimSeen: expectedFailure } = record
  if (reactionProof?.proven === false && evaluation.verdict === 'pass') {
    const reasons: Reason[] = [{ kind: 'fault-not-effective', says: reactionProof.says }]
    return { ...draft, verdict: 'not-evaluated', reasons }
  }

  if (!expectedFailure || expectedFailure.seen || !record.effectProof.proven) {
    return { ...draft, ...evaluation }
  }

  const undetectedReason: Reason = {
    kind: 'claim-not-seen',
    says: `the check ${expectedFailure.id} did not fail during the fault, so it does not detect this fault`,
  }

  return { ...draft, verdict: 'fail', reasons: [...evaluation.reasons, undetectedReason] }
}
