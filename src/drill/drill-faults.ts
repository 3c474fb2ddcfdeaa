import { monotonicMs } from '../base/clock.js'
import { fallBackTo } from '../base/trace.js'
import type { MachineSpec } from '../model/cluster.js'
import type { Emit } from '../model/event.js'
import { type Problem, ProblemError, problemError } from '../model/problem.js'
import { aimAtReplicas, chooseVictims, findNeedlessLoss } from './choose-victims.js'
import type { DrillOptions } from './drill.js'
import type { DrillEnvironment } from './environment.js'
import { evaluateRecordedFault } from './evaluate-fault.js'
import { createSeededRandom } from './faults/random.js'
import { recoveryTimeoutMs } from './faults/undo-open-faults.js'
import { revertLeftoverFaults } from './guard.js'
import { recordFault } from './history/store.js'
import { LeaderBackOffs } from './leader-back-offs.js'
import type { DrillPlan, DrillStep } from './plan-drill.js'
import type { FaultRecord, PlannedFault } from './record.js'
import type { Recording } from './recording.js'
import type { ApplicationFacts } from './report/application-report.js'
import type { FaultReport, Redundancy } from './report/drill-report.js'
import { listLongerOutages } from './report/other-clients.js'
import { getPrimaryProbe } from './report/verdict.js'
import { restrictStep } from './restrict-step.js'
import { FaultRun } from './run-fault.js'

const defaultBaselineMs = 2000

interface FaultsOptions extends DrillOptions {
  /** Ids of the checks that already failed when the drill was started with `force`. */
  accepted: ReadonlySet<string>
  /** Called for a fault whose machines may no longer be lost, or need not be. */
  onLeftOut(planned: PlannedFault, because: string): void
}

interface FaultInput {
  /** Identifies this injection in file and unit names on the machines. */
  id: string
  /** The number of faults in the drill. */
  total: number
  random: () => number
  applications: ApplicationFacts[]
  /** The victims. Empty if the fault needs none, or no machine has its role. */
  machines: readonly MachineSpec[]
  backOffs: LeaderBackOffs
}

/**
 * The checks that the drill does not wait for after a fault. On hosts, these are the ones that
 * failed from the start, because no fault that depends on them is run there.
 */
const getToleratedChecks = (
  { computer }: DrillEnvironment,
  { accepted: initiallyFailingChecks }: Pick<FaultsOptions, 'accepted'>,
): ReadonlySet<string> => (computer.lab ? new Set() : initiallyFailingChecks)

/**
 * Runs the planned faults in sequence and waits for the cluster to recover between them. Returns
 * the problem that stopped the drill early, if any.
 */
export const drillFaults = async (
  environment: DrillEnvironment,
  recording: Recording,
  plan: DrillPlan,
  options: FaultsOptions,
): Promise<Problem | undefined> => {
  const random = createSeededRandom(options.seed)
  const runId = `d${Math.floor(Date.now() / 1000).toString(36)}`

  let clientExitReason: string | undefined
  void recording.measurement.ended.then((reason) => {
    clientExitReason = reason
  })

  let previousFault: PlannedFault | undefined
  const backOffs = new LeaderBackOffs(recording.measurement)
  const pending = [...plan.steps]

  for (let plannedStep = pending.shift(); plannedStep; plannedStep = pending.shift()) {
    const { planned } = plannedStep

    // Something else may have failed since the last check. Then this fault could cost the quorum.
    const failure = previousFault && (await waitForRecovery(environment, previousFault, options))
    if (options.signal.aborted) return undefined
    if (failure) return failure.problem

    const current = await environment.followNodes?.(options.emit)
    const step = current
      ? restrictStep(plannedStep, { planned: environment.cluster, current }, options.select)
      : plannedStep
    if (typeof step === 'string') {
      options.onLeftOut(planned, step)
      continue
    }

    const applications = await waitForReadyApplications(recording, previousFault, options)
    if (options.signal.aborted) return undefined
    if (applications instanceof ProblemError) return applications.problem
    if (clientExitReason !== undefined) break

    const needlessLoss = findNeedlessLoss(environment.cluster, step, applications)
    if (needlessLoss) {
      options.onLeftOut(planned, needlessLoss)
      continue
    }

    const currentEnvironment = current ? { ...environment, cluster: current } : environment
    const { signal } = options
    const choice = await aimAtReplicas(currentEnvironment, step, applications, signal)
    const { cluster } = currentEnvironment
    const machines = await chooseVictims(cluster, recording.measurement, choice, random, signal)

    // After a wait, the checks and the roles are out of date.
    const victims = machines.map(({ name }) => name)
    if (await backOffs.waitForReset(victims, signal)) {
      pending.unshift(plannedStep)
      continue
    }

    const pacedStep = { ...step, spec: { ...step.spec, ...options.pace } }
    const id = `${runId}-${planned.n}`
    const { record, fatalProblem } = await drillFault(
      currentEnvironment,
      recording,
      pacedStep,
      { id, total: plan.steps.length, random, applications, machines, backOffs },
      options,
    )
    if (fatalProblem) return fatalProblem
    previousFault = planned

    const recoveryFailure = await recoverFromFault(environment, planned, record, options)
    if (recoveryFailure) return recoveryFailure.problem
  }

  if (clientExitReason === undefined) return undefined
  return problemError('load-client-ended', { reason: clientExitReason }).problem
}

/** Prepares the cluster for the next fault. Returns an error if the drill must stop. */
const recoverFromFault = async (
  environment: DrillEnvironment,
  planned: PlannedFault,
  record: FaultRecord,
  options: FaultsOptions,
): Promise<ProblemError | undefined> => {
  // A fault without a revert time has not changed anything.
  if (options.signal.aborted || record.moments.healedMs === undefined) return undefined

  if (planned.control === 'must-hold') {
    // This is the control run, which injects nothing. If checks fail without a fault, the drill's
    // own load is too much for the cluster, so stop at once: waiting would only prolong the
    // overload.
    const overload = findRecoveryFailure(environment, planned, record.redundancy.claims, options)
    if (overload) return overload
  }

  const isReverted = record.undoProof.proven && (record.redundancy.back || options.force)
  if (!isReverted) {
    const failure = await repair(environment, planned, options)
    if (failure) return failure
  }

  if (options.accepted.size === 0) await environment.restoreDns?.(options.signal)
  return undefined
}

/**
 * Waits until the probed applications are ready. An application that has not recovered stops the
 * drill, because the next fault could take down its last replica. Returns none after an abort.
 */
const waitForReadyApplications = async (
  { measurement }: Recording,
  lastFault: PlannedFault | undefined,
  { signal }: DrillOptions,
): Promise<ApplicationFacts[] | ProblemError> => {
  try {
    const occasion = lastFault ? `after "${lastFault.title}"` : 'before the first fault'
    return (await measurement.applications?.requireReady(occasion, recoveryTimeoutMs, signal)) ?? []
  } catch (error) {
    if (signal.aborted) return []
    if (error instanceof ProblemError) return error
    throw error
  }
}

/** Runs one fault, and emits its progress and verdict. */
const drillFault = async (
  environment: DrillEnvironment,
  recording: Recording,
  step: DrillStep,
  { id, total, random, applications, machines, backOffs }: FaultInput,
  { directory, emit, signal, baselineMs = defaultBaselineMs, accepted }: FaultsOptions,
): Promise<FaultRun> => {
  const { spec, planned, allowedVictims } = step
  const startedMs = monotonicMs()
  const { measurement } = recording

  const { n, title, role, predicted } = planned
  const victims = machines.map((machine) => machine.name)
  emit({
    type: 'drill.fault.started',
    n,
    of: total,
    fault: planned.id,
    title,
    role,
    ...(planned.control ? { isControl: true } : {}),
    victims,
    predictedMs: predicted.worstMs,
  })

  const recorder = await recordFault(directory, n, planned.id)
  Object.assign(recording, { recorder, acknowledged: 0 })

  const faultRun = new FaultRun(environment, measurement, spec, planned, machines, recorder, {
    applications,
    baselineMs,
    toleratedChecks: getToleratedChecks(environment, { accepted }),
    signal,
    random,
    onPhase: (phase) => emit({ type: 'drill.fault.phase', n, fault: planned.id, phase }),
    acknowledged: () => recording.acknowledged,
  })

  try {
    const hasNoVictim = spec.victim !== 'nothing' && machines.length === 0
    if (hasNoVictim) {
      await faultRun.skip(
        allowedVictims
          ? `the role "${role}" is on none of the machines that may be lost: ${allowedVictims.flat().join(', ')}`
          : `could not determine which machine has the role "${role}"`,
      )
    } else {
      await faultRun.run(id, String(n).padStart(3, '0'))

      const { brokenMs } = faultRun.record.moments
      if (brokenMs !== undefined) backOffs.noteFault(brokenMs)
    }
  } finally {
    delete recording.recorder
    await recorder.close()
    measurement.forget(monotonicMs() - 1000)
  }

  const report = await evaluateRecordedFault(recorder)
  if (report) emit(buildDoneEvent(report, planned, total, monotonicMs() - startedMs))
  return faultRun
}

const buildDoneEvent = (
  report: FaultReport,
  { n }: PlannedFault,
  total: number,
  durationMs: number,
): Parameters<Emit>[0] => {
  const probe = getPrimaryProbe(report)
  const others = listLongerOutages(report).map(({ probe, spanMs }) => ({ probe, spanMs }))
  const applications = report.applications?.map(({ url, verdict, says }) => ({
    url,
    verdict,
    says,
  }))

  return {
    type: 'drill.fault.done',
    n,
    of: total,
    fault: report.id,
    title: report.title,
    ...(report.control ? { isControl: true } : {}),
    victims: report.victim.machines,
    verdict: report.verdict,
    probe: probe?.probe ?? report.predicted.probe,
    spanMs: probe?.spanMs ?? 0,
    longestMs: probe?.longestMs ?? 0,
    ...(others.length > 0 ? { others } : {}),
    predictedMs: report.predicted.worstMs,
    redundancyMs: report.redundancy.tookMs ?? null,
    safety: report.safety.verdict,
    reasons: report.reasons.map((reason) => reason.says),
    ...(applications ? { applications } : {}),
    ms: durationMs,
  }
}

/** Reverts whatever remains of the fault. Returns an error if the cluster does not recover. */
const repair = async (
  environment: DrillEnvironment,
  planned: PlannedFault,
  options: FaultsOptions,
): Promise<ProblemError | undefined> => {
  const firstAttempt = await revertLeftoverFaults(environment, planned.id, options.emit)
  const failure = await waitForRecovery(environment, planned, options)
  if (failure || firstAttempt.failed.length === 0 || options.signal.aborted) return failure

  // Try again: a machine that was unreachable may be back by now.
  const { failed } = await revertLeftoverFaults(environment, planned.id, options.emit)
  const [firstFailure] = failed
  if (firstFailure === undefined) return undefined

  return buildRecoveryError(environment, planned, failed.length, firstFailure)
}

/** Waits until all checks pass, except those that already failed before the drill. */
const waitForRecovery = async (
  environment: DrillEnvironment,
  lastFault: PlannedFault,
  options: FaultsOptions,
): Promise<ProblemError | undefined> => {
  // Throws only after an abort.
  const outcome = await environment
    .waitForChecks(recoveryTimeoutMs, options.signal, getToleratedChecks(environment, options))
    .catch(fallBackTo(undefined))
  return findRecoveryFailure(environment, lastFault, outcome?.results ?? [], options)
}

/** Returns an error if a check that passed before the drill no longer passes. */
const findRecoveryFailure = (
  environment: DrillEnvironment,
  lastFault: PlannedFault,
  checks: Redundancy['claims'],
  { accepted: initiallyFailingChecks }: FaultsOptions,
): ProblemError | undefined => {
  const failing = checks.filter(
    (check) => check.verdict !== 'True' && !initiallyFailingChecks.has(check.id),
  )
  const [firstFailure] = failing
  if (!firstFailure) return undefined

  return buildRecoveryError(
    environment,
    lastFault,
    failing.length,
    `${firstFailure.claim} (${firstFailure.evidence})`,
  )
}

const buildRecoveryError = (
  { cluster }: DrillEnvironment,
  { title, control }: PlannedFault,
  failureCount: number,
  firstFailure: string,
): ProblemError => {
  const details = { cluster: cluster.name, open: failureCount, first: firstFailure }

  return control === 'must-hold'
    ? problemError('drill-overloads-cluster', details)
    : problemError('drill-redundancy-lost', { fault: title, ...details })
}
