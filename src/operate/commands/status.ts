// `quorate status` and `quorate check`. `Observed` is the state that was just read from a cluster,
// whereas `cluster.observed` marks a cluster that quorate does not manage.

import { describeError } from '../../base/describe-error.js'
import { fallBackTo } from '../../base/trace.js'
import { listChecks, listNotApplicableChecks } from '../../check/registry.js'
import { checkUntilStable, observeRequiredFirst } from '../../check/run-checks.js'
import { queryReleasedVolumes } from '../../features/addons/operate/released-volumes.js'
import type { Machine } from '../../machine/machine.js'
import type { CheckResult, NotApplicable } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import type { Observed } from '../../model/observed.js'
import { getQueueDelayMs } from '../../observe/cluster-facts.js'
import { listSetAsideFiles } from '../../observe/set-aside.js'
import { explainFailedChecks } from '../../steps/diagnosis/explain.js'
import { withSnapshot } from '../access/find-target.js'
import { logIn } from '../access/log-in.js'
import { checkRestore } from '../backup/unfinished-restore.js'
import { getObserveOptions } from '../change/check-steps.js'
import { warnOfMissingProtections } from '../defaults/missing.js'
import { warnOfNewerPins } from '../defaults/newer-pins.js'
import type { CommandOptions } from '../options.js'
import { type SetAsideList, withVolumes } from './set-aside-list.js'

const setAsideTimeoutMs = 3000

/**
 * Lists the old etcd data and files that were set aside instead of deleted. Queries only the
 * machines that have just responded, with a short timeout, because `status` is needed most when
 * machines or disks fail.
 */
export const querySetAside = async (
  getMachine: (name: string) => Pick<Machine, 'sh'>,
  observed: Observed,
  signal: AbortSignal,
): Promise<Pick<SetAsideList, 'items' | 'unknown'>> => {
  const failures: SetAsideList['unknown'] = []
  const timeoutMs = setAsideTimeoutMs + getQueueDelayMs(observed)

  const query = (name: string) =>
    listSetAsideFiles({
      name,
      sh: (script) => getMachine(name).sh(script, { timeoutMs, signal }),
    }).catch((error: unknown) => {
      if (signal.aborted) throw error
      failures.push({ machine: name, reason: describeError(error) })
      return []
    })

  const reachableMachines = observed.machines.filter(({ reachable }) => reachable)
  const itemsByMachine = await Promise.all(reachableMachines.map(({ machine }) => query(machine)))

  return { items: itemsByMachine.flat(), unknown: failures }
}

const observedClusterHint =
  'quorate only observes this cluster, so repair it with your own tools. If you have changed its machines on purpose, run quorate adopt --observe again'

/** Replaces the usual hints, which name commands that are refused for an observed cluster. */
const withObservedClusterHint = (results: readonly CheckResult[]): CheckResult[] =>
  results.map((result) =>
    result.verdict === 'False' ? { ...result, notes: [observedClusterHint] } : result,
  )

/** What is known when the required checks are done. Their failures have no diagnosis yet. */
export interface EarlyStatus {
  cluster: Cluster
  observed: Observed
  checks: CheckResult[]
  /** The number of checks whose results are still to come. */
  advisoryCount: number
}

interface StatusOptions extends CommandOptions {
  withoutSetAside?: boolean
  /** Is called once, before the facts of the advisory checks are collected. */
  onRequired?: ((status: EarlyStatus) => void) | undefined
}

/**
 * Reads the cluster's state once, from each machine at its own address, and evaluates the checks.
 * Whatever could not be read is absent from the result.
 */
export const status = (
  file: string | undefined,
  { withoutSetAside, onRequired, ...options }: StatusOptions,
): Promise<{
  cluster: Cluster
  observed: Observed
  checks: CheckResult[]
  notApplicable?: NotApplicable[]
  setAside?: Omit<SetAsideList, 'cluster'>
}> =>
  withSnapshot(file, options, async (session) => {
    await logIn(session, options.signal)
    const { cluster } = session
    warnOfNewerPins(cluster, options.emit)
    const restoreChecks = cluster.observed ? [] : await checkRestore(session.state)
    const getMachine = (name: string): Machine => session.fleet.machine(name)
    let setAsideQuery: Promise<Omit<SetAsideList, 'cluster'>> | undefined

    const { observed, results: symptoms } = await observeRequiredFirst(
      await getObserveOptions(session),
      (required) => {
        onRequired?.({
          cluster,
          observed: required.observed,
          checks: [...restoreChecks, ...required.results],
          advisoryCount: listChecks(cluster).length - required.results.length,
        })

        // quorate has set nothing aside on machines that it only observes.
        if (withoutSetAside || cluster.observed) return

        setAsideQuery = Promise.all([
          querySetAside(getMachine, required.observed, options.signal),
          queryReleasedVolumes(session.ctx, required.observed),
        ]).then(([files, released]) => withVolumes(files, released))
        // It fails only after an interruption, which is thrown below.
        setAsideQuery.catch(fallBackTo(undefined))
      },
    )
    const results = await explainFailedChecks(session.ctx, symptoms)
    const setAside = await setAsideQuery
    options.signal.throwIfAborted()

    if (cluster.observed) {
      return {
        cluster,
        observed,
        checks: withObservedClusterHint(results),
        notApplicable: listNotApplicableChecks(cluster),
      }
    }

    const checks = [...restoreChecks, ...results]
    return { cluster, observed, checks, ...(setAside ? { setAside } : {}) }
  })

/** Runs all health checks. A check that fails is repeated before it is reported. */
export const check = (
  file: string | undefined,
  options: CommandOptions,
): Promise<(CheckResult | NotApplicable)[]> =>
  withSnapshot(file, options, async (session) => {
    await logIn(session, options.signal)
    const { cluster, state } = session
    warnOfNewerPins(cluster, options.emit)
    const symptoms = await checkUntilStable(await getObserveOptions(session))
    const results = await explainFailedChecks(session.ctx, symptoms)
    if (cluster.observed) {
      return [...withObservedClusterHint(results), ...listNotApplicableChecks(cluster)]
    }

    warnOfMissingProtections(session, options.emit)

    const restoreChecks = await checkRestore(state)
    return [...restoreChecks, ...results]
  })
