// Adds the cause, and advice that repairs it, to failed checks and to the errors of steps.

import { groupByRootCause } from '../../check/causes.js'
import { hasOwnRepair } from '../../check/own-repair.js'
import type { CheckResult } from '../../model/check.js'
import { type Diagnosis, type Problem, ProblemError } from '../../model/problem.js'
import { type ProblemName, problemCodes } from '../../model/problem-codes.js'
import { affectsCheck } from '../../observe/components/catalog.js'
import { findShortage, isLastingFailure } from '../../observe/components/failures.js'
import type { StepContext } from '../context.js'
import { buildDiagnosis } from './advice.js'
import { type ComponentCause, findComponentCauses, isInconclusive } from './causes.js'
import { collectEvidence, selectMachines } from './evidence.js'
import { diagnoseCheckPods } from './pods.js'
import { diagnoseSettings } from './settings.js'
import {
  type FailedCheck,
  findSuspectedFiles,
  isEvidenceOfFailure,
  listFailedIds,
} from './suspects.js'

const isProblem = ({ code }: Problem, names: readonly ProblemName[]): boolean =>
  names.some((name) => problemCodes[name] === code)

/** `searchFurther` runs unless a component is down for a reason of its own. */
const diagnose = async (
  ctx: StepContext,
  machines: readonly string[],
  unready: readonly string[],
  isRelevant: (cause: ComponentCause) => boolean,
  searchFurther: () => Promise<Diagnosis | undefined>,
): Promise<Diagnosis | undefined> => {
  const evidence = await Promise.all(
    selectMachines(ctx, machines).map((machine) => collectEvidence(ctx, machine, unready)),
  )

  const causes = evidence.flatMap(
    (facts) => findComponentCauses(facts, unready).find(isRelevant) ?? [],
  )
  if (causes.length > 0) {
    const betterDiagnosis = causes.every(isInconclusive) ? await searchFurther() : undefined
    return betterDiagnosis ?? buildDiagnosis(ctx, causes)
  }

  for (const facts of evidence) {
    const shortage = findShortage(facts)
    if (!shortage) continue

    return {
      causes: [{ machine: facts.machine, text: shortage.description }],
      hint: shortage.action,
    }
  }

  return searchFurther()
}

/** Names the files behind the first of the checks that has any. */
const diagnoseFiles = async (
  ctx: StepContext,
  checks: readonly FailedCheck[],
  failedIds: readonly string[],
): Promise<Diagnosis | undefined> => {
  for (const check of checks) {
    const causes = await findSuspectedFiles(ctx, check, failedIds)
    if (causes.length > 0) return buildDiagnosis(ctx, causes)
  }

  return undefined
}

/** In a cluster that quorate did not build, a component can run in a way that it does not know. */
const isRecognised = ({ component: { service, process, exits } }: ComponentCause): boolean =>
  service ? service.loadState !== 'not-found' : process !== undefined || exits.length > 0

/** A difference between balancers is harmless unless another of their checks fails too. */
const listSymptoms = (result: CheckResult, results: readonly CheckResult[]): CheckResult[] =>
  result.id === 'balancer/same-config'
    ? results.filter(isEvidenceOfFailure).filter(({ id }) => /^(balancer|virtual-ip)\//.test(id))
    : [result]

const explainCheck = async (
  ctx: StepContext,
  result: CheckResult,
  results: readonly CheckResult[],
): Promise<CheckResult> => {
  const { id, problem, machines = [] } = result
  if (!isEvidenceOfFailure(result) || !problem || hasOwnRepair(result)) return result

  const isRelevant = (cause: ComponentCause): boolean =>
    affectsCheck(cause.component, id) && (!ctx.cluster.observed || isRecognised(cause))

  const unreachable = results.find(({ id }) => id === 'machines/reachable')?.machines ?? []
  const reachable = machines.filter((name) => !unreachable.includes(name))
  const isComplete = reachable.length === machines.length
  const unready = isComplete && problem.data.component ? [String(problem.data.component)] : []

  const searchFurther = async (): Promise<Diagnosis | undefined> =>
    (await diagnoseCheckPods(ctx, result)) ??
    diagnoseFiles(ctx, listSymptoms(result, results), listFailedIds(results))

  const diagnosis =
    (await diagnoseSettings(ctx, result)) ??
    (await diagnose(ctx, reachable, unready, isRelevant, searchFurther))
  return diagnosis ? { ...result, problem: { ...problem, diagnosis } } : result
}

/**
 * Diagnoses the failures that no other one explains. A check names a component that is not ready
 * in the `component` of its problem's data. Costs nothing while all checks pass.
 */
export const explainFailedChecks = (
  ctx: StepContext,
  results: readonly CheckResult[],
): Promise<CheckResult[]> => {
  const rootCauses = groupByRootCause(results).map(({ result }) => result)

  return Promise.all(
    results.map((result) =>
      rootCauses.includes(result) ? explainCheck(ctx, result, results) : result,
    ),
  )
}

/** These say what went wrong on a machine, but not why. */
const symptoms: readonly ProblemName[] = [
  'balancer-start-failed',
  'command-failed',
  'command-timed-out',
  'control-plane-not-started',
  'control-plane-stays-down',
  'etcd-membership-unchanged',
  'kubeadm-failed',
  'node-not-back',
  'restart-unfinished',
  'take-back-failed',
]

/** The checks that fail on a machine for which a step has waited in vain. */
const checksBySymptom: readonly [ProblemName, string][] = [
  ['balancer-start-failed', 'virtual-ip/standby'],
  ['control-plane-not-started', 'control-plane/ready'],
  ['node-not-back', 'nodes/ready'],
]

/** Returns the error of a step on `machine`, with its cause if a component or a shortage is one. */
export const explainStepError = async (
  ctx: StepContext,
  machine: string,
  error: unknown,
): Promise<unknown> => {
  if (ctx.signal?.aborted || !(error instanceof ProblemError)) return error
  if (!isProblem(error.problem, symptoms)) return error

  // In the middle of a change, a component can be stopped because its turn has not come yet.
  const isRelevant = ({ component, failure }: ComponentCause): boolean =>
    failure !== 'is stopped' && isLastingFailure(component)

  const machines = [error.problem.machine ?? machine]
  const checks = checksBySymptom
    .filter(([name]) => isProblem(error.problem, [name]))
    .map(([, id]) => ({ id, machines }))

  const searchFurther = (): Promise<Diagnosis | undefined> => diagnoseFiles(ctx, checks, [])
  const diagnosis = await diagnose(ctx, machines, [], isRelevant, searchFurther)
  return diagnosis
    ? new ProblemError({ ...error.problem, diagnosis }, { cause: error.cause })
    : error
}
