import { evaluateHistory } from './history/judge.js'
import { type RecordedFault, readHistory } from './history/store.js'
import { holdersOf } from './judge-holders.js'
import { measure, measureAll, type Phases, worstSeries } from './probes/measure.js'
import type { Series } from './probes/samples.js'
import {
  applicationLane,
  intervalLane,
  ownerLanes,
  probeLane,
  timelineOf,
} from './probes/timeline.js'
import { type FaultRecord, notDrilled, readFaultRecord, readSamples } from './record.js'
import { evaluateApplication } from './report/application-verdict.js'
import type {
  FaultReport,
  FaultTimes,
  ProbeResult,
  Reason,
  Timeline,
} from './report/drill-report.js'
import { evaluateFault, headlineOf, type Unjudged } from './report/verdict.js'

const phasesOf = ({
  plannedMs,
  armedMs,
  brokenMs,
  healedMs,
  toMs,
}: FaultRecord['moments']): Phases | undefined =>
  brokenMs === undefined || toMs === undefined
    ? undefined
    : { fromMs: armedMs ?? plannedMs, brokenMs, healedMs: healedMs ?? toMs, toMs }

const measuredOf = (
  record: FaultRecord,
  series: readonly Series[],
  phases: Phases,
): ProbeResult[] => measureAll(series, phases, { victims: record.victims, budgets: record.budgets })

const timelineOfRecord = (
  record: FaultRecord,
  series: readonly Series[],
  fromMs: number,
  toMs: number,
): Timeline => {
  const { owners, mayHold, leaders, moments, redundancy } = record
  const lanes = [
    ...series.map((one) => probeLane(one, fromMs, toMs)),
    ...(mayHold.length > 0 ? ownerLanes(owners, mayHold, fromMs, toMs) : []),
    ...leaders.map(({ name, intervals }) =>
      intervalLane('leader', name, intervals, 'holder', fromMs, toMs),
    ),
  ]

  const lost = moments.effectiveMs ?? moments.brokenMs
  if (lost !== undefined) {
    const missing = {
      fromMs: lost,
      toMs: moments.redundancyBackMs ?? toMs,
      label: redundancy.back ? 'redundancy' : 'not back',
    }

    lanes.push(intervalLane('redundancy', 'redundancy', [missing], 'missing', fromMs, toMs))
  }

  return timelineOf(fromMs, toMs, lanes)
}

const timesOf = ({ moments, effectProof }: FaultRecord): FaultTimes => {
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

const stoppedReason = (record: FaultRecord): Reason | undefined => {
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

/**
 * Calculates the report of one fault from its records alone, so the same records always give the
 * same verdict. A fault that ended early never passes: it is `fail` if the records already violate
 * an invariant, otherwise `not-evaluated`. Throws no-recorded-run or record-damaged.
 */
export const evaluateRecorded = async ({
  directory,
}: Pick<RecordedFault, 'directory'>): Promise<FaultReport | undefined> => {
  const record = await readFaultRecord(directory)
  if (!record) return undefined

  const [{ history }, all] = await Promise.all([readHistory(directory), readSamples(directory)])
  const series = all.filter(({ application }) => !application)
  const safety = evaluateHistory(history)
  const phases = phasesOf(record.moments)
  const { planned, moments } = record
  const toMs = Math.max(phases?.toMs ?? moments.plannedMs, moments.redundancyBackMs ?? 0)
  const fromMs = phases?.fromMs ?? moments.plannedMs
  const held = holdersOf(record)
  const measured = phases ? measuredOf(record, series, phases) : []

  const hasOutage = (headlineOf({ predicted: planned.predicted, measured })?.failed ?? 0) > 0
  const unjudged: Omit<FaultReport, 'verdict' | 'reasons'> = {
    ...notDrilled(planned, 'not reached'),
    victim: { role: planned.role, machines: record.victims },
    domains: record.domains,
    ...(record.apiExpected ? { apiExpected: record.apiExpected } : {}),
    measured,
    ...(hasOutage && planned.findings ? { explainedBy: planned.findings } : {}),
    times: timesOf(record),
    effectProof: record.effectProof,
    undoProof: record.undoProof,
    safety: {
      verdict: safety.verdict,
      properties: safety.properties,
      acknowledgedWrites: safety.counts.acknowledgedWrites,
    },
    ...(held ? { virtualIp: held } : {}),
    redundancy: record.redundancy,
    timeline: timelineOfRecord(record, series, fromMs, toMs),
  }

  return withOwnReasons(
    record,
    phases ? withApplications(unjudged, record, all, phases) : unjudged,
    evaluateFault(unjudged),
  )
}

/** Adds the verdict and the lane of each probed application. */
const withApplications = (
  fault: Unjudged,
  { applications, victims }: FaultRecord,
  all: readonly Series[],
  phases: Phases,
): Unjudged => {
  if (!applications) return fault

  const { timeline } = fault
  const evaluated = applications.facts.map((facts) => {
    const own = all.filter(({ probe, application }) => application && probe === facts.url)
    const worst = worstSeries(own, phases, victims)
    return {
      worst,
      result: evaluateApplication(
        facts,
        fault,
        worst ? measure(worst, phases) : [],
        applications.limitMs,
      ),
    }
  })

  const lanes = evaluated.flatMap(({ worst }) =>
    worst ? [applicationLane(worst, timeline.fromMs, timeline.toMs)] : [],
  )

  return {
    ...fault,
    applications: evaluated.map(({ result }) => result),
    timeline: { ...timeline, lanes: [...lanes, ...timeline.lanes] },
  }
}

/**
 * Reasons that only the record contains: the fault ended early, or the checks could not be
 * observed.
 */
const withOwnReasons = (
  record: FaultRecord,
  unjudged: Omit<FaultReport, 'verdict' | 'reasons'>,
  evaluated: Pick<FaultReport, 'verdict' | 'reasons'>,
): FaultReport => {
  const stopped = stoppedReason(record)
  if (stopped) {
    // If the fault ended early, missing results mean nothing, but violated invariants still count.
    const broken = evaluated.reasons.filter((reason) => reason.kind === 'safety-violated')
    return {
      ...unjudged,
      verdict: broken.length > 0 ? 'fail' : 'not-evaluated',
      reasons: [stopped, ...broken],
    }
  }

  const { claimSeen } = record
  if (!claimSeen || claimSeen.seen || !record.effectProof.proven) {
    return { ...unjudged, ...evaluated }
  }

  const blind: Reason = {
    kind: 'claim-not-seen',
    says: `the check ${claimSeen.id} did not fail during the fault, so it does not detect this fault`,
  }

  return { ...unjudged, verdict: 'fail', reasons: [...evaluated.reasons, blind] }
}
