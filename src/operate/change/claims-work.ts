import { existsSync } from 'node:fs'
import { replaceFile } from '../../base/atomic-file.js'
import { causesOf } from '../../check/causes.js'
import { listRequiredChecks } from '../../check/claims.js'
import { confirmCluster } from '../../check/run-checks.js'
import { waitForChecks } from '../../check/wait.js'
import type { CheckResult } from '../../model/check.js'
import { type Cluster, withoutMachines } from '../../model/cluster.js'
import { isNoWorse, nothingExcused } from '../../model/excused.js'
import { ProblemError, problemError } from '../../model/problem.js'
import type { ObserveOptions } from '../../observe/cluster-facts.js'
import { waitForApi } from '../../steps/control-plane.js'
import type { StepWork } from '../../steps/step.js'
import { currentAccess, type Session } from '../access/session.js'
import { finalChecks } from './dns-placement.js'

const deadlineMs = 240_000
/**
 * On loaded machines, a wait goes on while the cluster makes progress, but not longer than this.
 */
const longestMs = 600_000
/**
 * Checks use the same CPUs as the starting pods. Measured: with five checks per second, pods start
 * later than with two.
 */
const everyMs = 500

/**
 * Options to observe a running cluster. Throws cluster-not-built if this computer has no keys for
 * it.
 */
export const observing = async (session: Session): Promise<ObserveOptions> => {
  const { cluster, fleet, ctx } = session
  const { api, etcd, connections } = await currentAccess(session)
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
 * What must hold before and after a change that keeps the version of Kubernetes: the file may
 * already contain the next one, or an upgrade may have stopped.
 */
export const checksWithoutVersions = (cluster: Cluster): string[] =>
  listRequiredChecks(cluster).flatMap(({ id }) => (id.endsWith('/versions') ? [] : [id]))

/**
 * Observes a cluster without its excused workers, and accepts the failures that existed before the
 * change.
 */
const judging = async (
  session: Session,
  cluster: Cluster,
): Promise<ObserveOptions & { accepts: (result: CheckResult) => boolean }> => {
  const { excused = nothingExcused } = session
  return {
    ...(await observing(session)),
    cluster: withoutMachines(cluster, excused.workers),
    accepts: (result) => isNoWorse(excused, result),
  }
}

export interface ChecksWorkOptions {
  /**
   * Whether a step of this run changed anything. Then a single check would be too early, and the
   * step waits.
   */
  changed: () => boolean
  /** Receives the last results. */
  hold: (results: CheckResult[]) => void
  /** Ids of the checks. Default: all that must hold. */
  only?: readonly string[]
  /** Results from a moment ago, which `observe` reports instead of checking again. */
  before?: readonly CheckResult[]
}

/**
 * The last step of building: a cluster is up when its checks pass, not when all commands have
 * returned.
 */
export const checksWork = (
  session: Session,
  { changed, hold, only, before = [] }: ChecksWorkOptions,
): StepWork => ({
  observe: async () => {
    if (changed()) return { state: 'todo', reason: 'something changed' }
    if (!session.connections) return { state: 'todo', reason: 'nothing is built yet' }

    const results =
      before.length > 0
        ? [...before]
        : await confirmCluster({
            ...(await judging(session, session.cluster)),
            withAdvice: false,
            ...(only ? { only } : {}),
          })

    hold(results)
    const open = results.filter((result) => result.verdict !== 'True')
    const first = open[0]

    return first
      ? {
          state: 'todo',
          reason: `${open.length} of ${results.length} checks fail: ${first.claim} (${first.evidence})`,
        }
      : { state: 'done' }
  },
  run: async () => {
    const { emit } = session.ctx
    const { accepts, ...looking } = await judging(session, session.cluster)
    const onChange = (result: CheckResult): void => emit({ type: 'check.changed', result })
    const { ok, results, ms } = await waitForChecks(
      { ...looking, ...(only ? { only } : {}) },
      { deadlineMs, longestMs, everyMs, onChange, accepts },
    )

    hold(results)
    if (ok) return

    const failed = results.filter((result) => !accepts(result))
    const problems = causesOf(failed).flatMap(({ result: { problem } }) =>
      problem ? [new ProblemError(problem)] : [],
    )

    throw new AggregateError([
      ...problems.slice(0, 5),
      problemError('checks-failed', {
        failed: failed.length,
        total: results.length,
        seconds: Math.round(ms / 1000),
      }),
    ])
  },
})

/** The last stage of maintenance: a reboot, or the update of one component. */
export const checksAfterMaintenance = (
  session: Session,
  hold: ChecksWorkOptions['hold'] = () => {},
): Record<string, StepWork> =>
  finalChecks(
    session,
    checksWork(session, {
      changed: () => true,
      hold,
      only: checksWithoutVersions(session.cluster),
    }),
  )

/** How long a gate waits without progress: the time that an API server needs to start. */
const gateMs = 120_000

/** Waits until these checks pass. Steps that depend on the gate do not start before. */
export const gateWork = (
  session: Session,
  checks: readonly string[],
  cluster = session.cluster,
): StepWork => ({
  observe: async () => ({ state: 'todo', reason: checks.join(', ') }),
  run: async () => {
    const { accepts, ...looking } = await judging(session, cluster)
    const { ok, results, ms } = await waitForChecks(
      { ...looking, only: checks },
      { deadlineMs: gateMs, longestMs, everyMs, accepts },
    )
    const open = results.find((result) => !accepts(result))
    if (ok || !open) return

    throw problemError(
      'rollout-gate-not-met',
      { claim: open.claim, evidence: open.evidence, seconds: Math.round(ms / 1000) },
      open.machine ? { machine: open.machine } : {},
    )
  },
})

/**
 * Waits for an API server, and records the first answer: from then on, users may depend on the
 * cluster, even if a later step of its first build fails.
 */
export const firstAnswer = ({ state }: Session): StepWork => ({
  observe: async (ctx, machine) => {
    const seen = await waitForApi.observe(ctx, machine)
    return seen.state === 'done' && !existsSync(state.served)
      ? { state: 'todo', reason: 'the cluster begins to serve' }
      : seen
  },
  run: async (ctx, machine) => {
    await waitForApi.run(ctx, machine)
    await replaceFile(state.served, `${new Date().toISOString()}\n`)
  },
})
