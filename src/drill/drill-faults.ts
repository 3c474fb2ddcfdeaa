import { monotonicMs } from '../base/clock.js'
import { fallBackTo } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { type Problem, ProblemError, problemError } from '../model/problem.js'
import { chooseVictims } from './choose-victims.js'
import type { DrillOptions } from './drill.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultSpec } from './faults/fault.js'
import { randomOf } from './faults/random.js'
import { revertOpen } from './guard.js'
import { recordFault } from './history/store.js'
import { evaluateRecorded } from './judge-fault.js'
import type { DrillPlan } from './plan-drill.js'
import type { FaultRecord, PlannedFault } from './record.js'
import type { Recording } from './recording.js'
import type { ApplicationFacts } from './report/application-report.js'
import type { FaultReport, Redundancy } from './report/drill-report.js'
import { headlineOf } from './report/verdict.js'
import { FaultRun } from './run-fault.js'

/** Time for checks to become true after a fault. */
export const repairedWithinMs = 120_000
const defaultBaselineMs = 2000

interface FaultsOptions extends DrillOptions {
  /** Checks that did not hold when the drill started, with `force`. */
  accepted: ReadonlySet<string>
}

/**
 * On hosts, no fault runs that depends on a failed check. So the drill need not wait for such a
 * check after each fault.
 */
const excusedOf = (
  { computer }: DrillEnvironment,
  { accepted }: Pick<FaultsOptions, 'accepted'>,
): ReadonlySet<string> => (computer.lab ? new Set() : accepted)

/**
 * Drills the planned faults in sequence, each in a healthy cluster. If it ends early, returns the
 * reason.
 */
export const drillFaults = async (
  environment: DrillEnvironment,
  recording: Recording,
  plan: DrillPlan,
  options: FaultsOptions,
): Promise<Problem | undefined> => {
  const random = randomOf(options.seed)
  const run = `d${Math.floor(Date.now() / 1000).toString(36)}`
  let ended: string | undefined
  void recording.measurement.ended.then((why) => {
    ended = why
  })

  let last: PlannedFault | undefined
  for (const { spec, planned } of plan.steps) {
    // Something else may have failed since the last check. Then this fault could cost the quorum.
    const failure = last && (await requireRecovered(environment, last, options))
    if (options.signal.aborted) return undefined
    if (failure) return failure.problem

    const applications = await readyApplications(recording, last, options)
    if (options.signal.aborted) return undefined
    if (applications instanceof ProblemError) return applications.problem

    last = planned
    if (ended !== undefined) return problemError('load-client-ended', { reason: ended }).problem

    const order = { id: `${run}-${planned.n}`, of: plan.steps.length, random, applications }
    const record = await drillFault(
      environment,
      recording,
      { ...spec, ...options.pace },
      planned,
      order,
      options,
    )

    // Without a revert, nothing was changed.
    if (options.signal.aborted || record.moments.healedMs === undefined) continue

    // Another wait would only prolong the overload.
    const overload =
      planned.control === 'must-hold' &&
      failureOf(environment, planned, record.redundancy.claims, options)
    if (overload) return overload.problem

    const isReverted = record.undoProof.proven && (record.redundancy.back || options.force)
    const lasting = isReverted ? undefined : await repair(environment, planned, options)
    if (lasting) return lasting.problem

    if (options.accepted.size === 0) await environment.restoreDns?.(options.signal)
  }

  return ended === undefined
    ? undefined
    : problemError('load-client-ended', { reason: ended }).problem
}

/**
 * An application that has not recovered ends the drill, because the next fault could take its last
 * replica. Empty after an abort.
 */
const readyApplications = async (
  { measurement }: Recording,
  after: PlannedFault | undefined,
  { signal }: DrillOptions,
): Promise<ApplicationFacts[] | ProblemError> => {
  try {
    const when = after ? `after "${after.title}"` : 'before the first fault'
    return (await measurement.applications?.requireReady(when, repairedWithinMs, signal)) ?? []
  } catch (error) {
    if (signal.aborted) return []
    if (error instanceof ProblemError) return error
    throw error
  }
}

const drillFault = async (
  environment: DrillEnvironment,
  recording: Recording,
  spec: FaultSpec,
  planned: PlannedFault,
  {
    id,
    of,
    random,
    applications,
  }: { id: string; of: number; random: () => number; applications: ApplicationFacts[] },
  { directory, emit, signal, baselineMs = defaultBaselineMs, accepted }: FaultsOptions,
): Promise<FaultRecord> => {
  const startedMs = monotonicMs()
  const { measurement } = recording
  const machines = await chooseVictims(
    environment.cluster,
    measurement,
    spec,
    planned,
    random,
    signal,
  )

  const { n, title, role, predicted } = planned
  const victims = machines.map((machine) => machine.name)
  emit({
    type: 'drill.fault.started',
    n,
    of,
    fault: planned.id,
    title,
    role,
    victims,
    predictedMs: predicted.worstMs,
  })

  const recorder = await recordFault(directory, n, planned.id)
  Object.assign(recording, { recorder, acknowledged: 0 })

  const one = new FaultRun(environment, measurement, spec, planned, machines, recorder, {
    applications,
    baselineMs,
    excused: excusedOf(environment, { accepted }),
    signal,
    random,
    onPhase: (phase) => emit({ type: 'drill.fault.phase', n, fault: planned.id, phase }),
    acknowledged: () => recording.acknowledged,
  })

  let record: FaultRecord
  try {
    record =
      spec.victim !== 'nothing' && machines.length === 0
        ? await one.skip(`it could not be seen who is ${role}`)
        : await one.run(id, String(n).padStart(3, '0'))
  } finally {
    delete recording.recorder
    await recorder.close()
    measurement.forget(monotonicMs() - 1000)
  }

  const evaluated = await evaluateRecorded(recorder)
  if (evaluated) emit(doneEvent(evaluated, planned, of, monotonicMs() - startedMs))
  return record
}

const doneEvent = (
  evaluated: FaultReport,
  { n }: PlannedFault,
  of: number,
  ms: number,
): Parameters<Emit>[0] => {
  const probe = headlineOf(evaluated)
  return {
    type: 'drill.fault.done',
    n,
    of,
    fault: evaluated.id,
    title: evaluated.title,
    victims: evaluated.victim.machines,
    verdict: evaluated.verdict,
    probe: probe?.probe ?? evaluated.predicted.probe,
    spanMs: probe?.spanMs ?? 0,
    longestMs: probe?.longestMs ?? 0,
    predictedMs: evaluated.predicted.worstMs,
    redundancyMs: evaluated.redundancy.tookMs ?? null,
    safety: evaluated.safety.verdict,
    reasons: evaluated.reasons.map((reason) => reason.says),
    ...(evaluated.applications
      ? {
          applications: evaluated.applications.map(({ url, verdict, says }) => ({
            url,
            verdict,
            says,
          })),
        }
      : {}),
    ms,
  }
}

/**
 * Reverts everything that may remain of the fault. If the cluster does not recover, the drill ends.
 */
const repair = async (
  environment: DrillEnvironment,
  planned: PlannedFault,
  options: FaultsOptions,
): Promise<ProblemError | undefined> => {
  const before = await revertOpen(environment, planned.id, options.emit)
  const failure = await requireRecovered(environment, planned, options)
  if (failure || before.failed.length === 0 || options.signal.aborted) return failure

  // A machine may respond only now.
  const { failed } = await revertOpen(environment, planned.id, options.emit)
  const [first] = failed
  return first === undefined ? undefined : recoveryError(environment, planned, failed.length, first)
}

/** Waits until all checks pass, except those that did not hold before the drill. */
const requireRecovered = async (
  environment: DrillEnvironment,
  after: PlannedFault,
  options: FaultsOptions,
): Promise<ProblemError | undefined> => {
  // Throws only after an abort.
  const waited = await environment
    .waitForChecks(repairedWithinMs, options.signal, excusedOf(environment, options))
    .catch(fallBackTo(undefined))
  return failureOf(environment, after, waited?.results ?? [], options)
}

/** Undefined if all checks pass that held before the drill. */
const failureOf = (
  environment: DrillEnvironment,
  after: PlannedFault,
  checks: Redundancy['claims'],
  { accepted }: FaultsOptions,
): ProblemError | undefined => {
  const open = checks.filter((check) => check.verdict !== 'True' && !accepted.has(check.id))
  const [first] = open
  return (
    first && recoveryError(environment, after, open.length, `${first.claim} (${first.evidence})`)
  )
}

const recoveryError = (
  { cluster }: DrillEnvironment,
  { title, control }: PlannedFault,
  open: number,
  first: string,
): ProblemError =>
  control === 'must-hold'
    ? problemError('drill-overloads-cluster', { cluster: cluster.name, open, first })
    : problemError('drill-redundancy-lost', { fault: title, cluster: cluster.name, open, first })
