// Steps that wait for health checks: the final checks of a change, and the gates between the
// batches of a rollout. A `StepWork` implements a step: `observe` reports whether it is needed, and
// `run` performs it.

import { existsSync } from 'node:fs'
import { replaceFile } from '../../base/atomic-file.js'
import { groupByRootCause } from '../../check/causes.js'
import { listRequiredChecks } from '../../check/registry.js'
import { checkUntilStable } from '../../check/run-checks.js'
import type { CheckResult } from '../../model/check.js'
import { type Cluster, withoutMachines } from '../../model/cluster.js'
import { combineErrors, ProblemError, problem, problemError } from '../../model/problem.js'
import { isNoWorse, noToleratedFailures } from '../../model/tolerated-failures.js'
import type { ObserveOptions } from '../../observe/cluster-facts.js'
import { waitForApi } from '../../steps/control-plane.js'
import type { StepWork } from '../../steps/step.js'
import { getCurrentAccess, type Session } from '../access/session.js'
import { createFinalChecks } from './dns-placement.js'
import { waitForComponents, waitForHealth } from './wait-for-health.js'

const finalChecksTimeoutMs = 240_000

/**
 * On loaded machines, a wait is extended while the results change, up to this limit. It goes on
 * beyond that only while more and more machines pass, as in the rollout of a DaemonSet.
 */
const maxWaitMs = 600_000

/**
 * Polling is slow on purpose, because checks use the same CPUs as the starting pods. Measured: with
 * five checks per second, pods start later than with two.
 */
const pollIntervalMs = 500

/**
 * Options to observe a running cluster. Throws cluster-not-built if this computer has no keys for
 * it.
 */
export const getObserveOptions = async (session: Session): Promise<ObserveOptions> => {
  const { cluster, fleet, ctx } = session
  const { api, etcd, connections } = await getCurrentAccess(session)
  return {
    cluster,
    fleet,
    connections,
    adminTls: api,
    etcdTls: etcd,
    ...(ctx.signal ? { signal: ctx.signal } : {}),
  }
}

/**
 * The checks that must pass before and after a change that keeps the Kubernetes version. Version
 * checks are excluded, because the file may already name the next version, or an upgrade may have
 * been interrupted.
 */
export const listChecksExceptVersions = (cluster: Cluster): string[] =>
  listRequiredChecks(cluster)
    .map(({ id }) => id)
    .filter((id) => !id.endsWith('/versions'))

/**
 * Options for checks that ignore the workers that are down, and tolerate the failures that existed
 * before the change.
 */
const getCheckOptions = async (
  session: Session,
  cluster: Cluster,
): Promise<ObserveOptions & { accepts: (result: CheckResult) => boolean }> => {
  const { toleratedFailures = noToleratedFailures } = session
  return {
    ...(await getObserveOptions(session)),
    cluster: withoutMachines(cluster, toleratedFailures.workers),
    accepts: (result) => isNoWorse(toleratedFailures, result),
  }
}

export interface ChecksWorkOptions {
  /**
   * Whether a step of this run changed anything. Then a single check would be too early, and the
   * step waits.
   */
  changed: () => boolean
  /** Receives the last results. */
  onResults: (results: CheckResult[]) => void
  /** Ids of the checks to run. Default: all required checks. */
  only?: readonly string[]
  /** Whether the command is meant to repair a machine, so that all its components must run. */
  repairs?: (machine: string) => boolean
  /** Results from a moment ago, which `observe` reports instead of checking again. */
  before?: readonly CheckResult[]
}

const maxReportedCauses = 5

const buildChecksError = (failures: CheckResult[], total: number, ms: number): AggregateError => {
  const causes = groupByRootCause(failures)
    .flatMap(({ result }) => result.problem ?? [])
    .map((cause) => new ProblemError(cause))
  const summary = problemError('checks-failed', {
    failed: failures.length,
    total,
    seconds: Math.round(ms / 1000),
  })

  return combineErrors([...causes.slice(0, maxReportedCauses), summary])
}

/**
 * The last step of a build waits for the checks: a cluster is up when they pass, not when all
 * commands have returned.
 */
export const createChecksWork = (
  session: Session,
  { changed, onResults, only, repairs, before: recentResults = [] }: ChecksWorkOptions,
): StepWork => ({
  observe: async () => {
    if (changed()) return { state: 'todo', reason: 'something changed' }
    if (!session.connections) return { state: 'todo', reason: 'nothing is built yet' }

    let results = [...recentResults]
    if (results.length === 0) {
      results = await checkUntilStable({
        ...(await getCheckOptions(session, session.cluster)),
        withAdvice: false,
        ...(only ? { only } : {}),
      })
    }
    onResults(results)

    const failures = results.filter((result) => result.verdict !== 'True')
    const [first] = failures
    if (!first) return { state: 'done' }

    return {
      state: 'todo',
      reason: `${failures.length} of ${results.length} checks fail: ${first.claim} (${first.evidence})`,
    }
  },

  run: async () => {
    const { emit } = session.ctx
    const { accepts, ...observeOptions } = await getCheckOptions(session, session.cluster)
    const onChange = (result: CheckResult): void => emit({ type: 'check.changed', result })
    const { ok, results, ms } = await waitForHealth(
      session.ctx,
      { ...observeOptions, ...(only ? { only } : {}) },
      {
        deadlineMs: finalChecksTimeoutMs,
        longestMs: maxWaitMs,
        everyMs: pollIntervalMs,
        onChange,
        accepts,
      },
    )

    onResults(results)
    if (!ok) {
      const failures = results.filter((result) => !accepts(result))
      throw buildChecksError(failures, results.length, ms)
    }

    const names = observeOptions.cluster.machines.map(({ name }) => name)
    await waitForComponents(
      session.ctx,
      names.filter((name) => repairs?.(name)),
    )
  },
})

/** The work of the last stage of maintenance, such as a reboot or the update of one component. */
export const createMaintenanceChecks = (
  session: Session,
  onResults: ChecksWorkOptions['onResults'] = () => {},
): Record<string, StepWork> =>
  createFinalChecks(
    session,
    createChecksWork(session, {
      changed: () => true,
      onResults,
      only: listChecksExceptVersions(session.cluster),
    }),
  )

/** How long a gate waits without progress: the time that an API server needs to start. */
const gateTimeoutMs = 120_000

/** A gate waits until the given checks pass, and holds back the steps that depend on it. */
export const createGateWork = (
  session: Session,
  checks: readonly string[],
  cluster = session.cluster,
): StepWork => ({
  observe: async () => ({ state: 'todo', reason: checks.join(', ') }),
  run: async () => {
    const { accepts, ...observeOptions } = await getCheckOptions(session, cluster)
    const { ok, results, ms } = await waitForHealth(
      session.ctx,
      { ...observeOptions, only: checks },
      { deadlineMs: gateTimeoutMs, longestMs: maxWaitMs, everyMs: pollIntervalMs, accepts },
    )

    const failure = results.find((result) => !accepts(result))
    if (ok || !failure) return

    const gateProblem = problem(
      'rollout-gate-not-met',
      { claim: failure.claim, evidence: failure.evidence, seconds: Math.round(ms / 1000) },
      failure.machine ? { machine: failure.machine } : {},
    )
    const diagnosis = failure.problem?.diagnosis
    throw new ProblemError(diagnosis ? { ...gateProblem, diagnosis } : gateProblem)
  },
})

/**
 * Waits for an API server, and records the first response: from then on, users may depend on the
 * cluster, even if a later step of its first build fails.
 */
export const createFirstResponseWork = ({ state }: Session): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await waitForApi.observe(ctx, machine)
    if (status.state === 'done' && !existsSync(state.served)) {
      return { state: 'todo', reason: 'the cluster begins to serve' }
    }

    return status
  },
  run: async (ctx, machine) => {
    await waitForApi.run(ctx, machine)
    await replaceFile(state.served, `${new Date().toISOString()}\n`)
  },
})
