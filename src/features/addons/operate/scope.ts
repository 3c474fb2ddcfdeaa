// Decides which add-on phases a command runs in each round (one pass through the stages), and
// whether a failed add-on fails the command.

import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '../../../base/atomic-file.js'
import type { Cluster } from '../../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../../model/node.js'
import { combineProblems } from '../../../model/problem.js'
import type { Session } from '../../../operate/access/session.js'
import type { Contribution } from '../../../operate/change/contribution.js'
import { readApplied, readPossibleSpecs } from '../../../operate/state/applied.js'
import type { RunOutcome } from '../../../run/runner.js'
import { declareObjects } from '../../../steps/cluster-objects.js'
import type { StepWork } from '../../../steps/step.js'
import { hasMetrics } from '../../metrics/model.js'
import { addonStage } from '../plan.js'
import { updateBuiltIn } from '../steps/sets.js'
import { closeVolumesDirectory } from '../steps/volumes-directory.js'
import { contributeComponentRemoval } from './component-removal.js'
import { guardAgainstOutdatedFiles, rememberAppliedFiles } from './outdated-files.js'

/**
 * Which add-ons a command changes.
 * - `all`: includes the user's manifests and charts, and deletes what was removed from the files.
 *   Only `up` and `apply` do that.
 * - `built-in`: quorate's add-ons follow the machines, versions and CAs. Nothing is deleted.
 * - `none`: the add-ons stay as they are stored in etcd. Only the network plugin's manifest is
 *   applied, because it can contain machine addresses.
 */
export type AddonScope = 'all' | 'built-in' | 'none'

/**
 * A marker file that exists while add-ons have failed or were skipped. Without it, a cluster file
 * without add-ons would count as applied before they are removed.
 */
const unfinishedPath = ({ state }: Session): string => join(state.dir, 'addons-unfinished')

const hasAddons = async (session: Session): Promise<boolean> => {
  const clusters = [session.cluster, ...(await readPossibleSpecs(session.state))]
  const declaresAddons = clusters.some((cluster) => cluster.addons || hasMetrics(cluster))
  return declaresAddons || existsSync(unfinishedPath(session))
}

/** Whether a manifest or a chart may provide the pod network, Services or DNS. */
const podsMayNeedAddons = (cluster: Cluster): boolean => {
  const { manifests = [], charts = [] } = cluster.addons ?? {}
  const hasBuiltInNetworking =
    cluster.network.plugin.kind !== 'none' && hasKubeProxy(cluster) && hasCoredns(cluster)
  return !hasBuiltInNetworking && manifests.length + charts.length > 0
}

const builtInPhases = ['addons/built-in', 'addons/volumes']

interface AddonOptions {
  addons?: AddonScope | undefined
  goal?: Cluster | undefined
  /** That of the cluster file. */
  directory?: string | undefined
}

const noWork: StepWork = { observe: async () => ({ state: 'done' }), run: async () => {} }

/**
 * Adds the add-on phases to a round, if there may be something to install or remove. An
 * intermediate round (one whose `goal` holds the final spec) gets none, because the next round must
 * not wait for an add-on.
 */
export const contributeAddons = async (
  session: Session,
  { addons: scope, goal, directory }: AddonOptions,
): Promise<Contribution> => {
  const withoutRemovals = { 'cluster/objects': declareObjects }
  // A network plugin among the add-ons may be broken until `apply` gives it the new endpoint. So
  // the final health checks (`claims/hold`) may fail, and the change is still recorded. Otherwise
  // that `apply` would be refused for replacing all recorded machines at once.
  if (scope === 'none') {
    return {
      work: withoutRemovals,
      mayFail: podsMayNeedAddons(session.cluster) ? ['claims/hold', 'dns/placement'] : [],
    }
  }

  // Any command can complete the first build, which may need an add-on for the pod network.
  const includesAll = scope === 'all' || !(await readApplied(session.state))
  // An intermediate round keeps disabled components (such as kube-proxy), because their replacement
  // only arrives with the add-ons in the last round.
  const removal = includesAll && !goal ? await contributeComponentRemoval(session) : {}
  const workForAll = goal ? withoutRemovals : (removal.work ?? {})
  const phases = addonStage.phases.filter(({ id }) => includesAll || builtInPhases.includes(id))
  const stages = !goal && (await hasAddons(session)) ? [{ ...addonStage, phases }] : []

  const guard = guardAgainstOutdatedFiles({ state: session.state, directory })
  const withHandover = removal.around?.['addons/manifests'] ?? ((work: StepWork) => work)

  return {
    ...removal,
    around: { 'addons/manifests': (work) => guard(withHandover(work)), 'addons/charts': guard },
    stages: [...stages, ...(removal.stages ?? [])],
    work: includesAll
      ? workForAll
      : {
          ...withoutRemovals,
          'cluster/plugin': noWork,
          'addons/built-in': updateBuiltIn,
          'addons/volumes': closeVolumesDirectory({ repairs: false }),
        },
    mayFail: phases.map(({ id }) => id),
  }
}

/**
 * Makes the next change look for add-ons in the cluster, even if no file on this computer names
 * any.
 */
export const expectAddons = (session: Session): Promise<void> =>
  replaceFile(unfinishedPath(session), '')

/** Updates the marker of unfinished add-ons. Call this before the file is recorded as applied. */
export const recordAddonOutcome = async (
  session: Session,
  { ok, results }: RunOutcome,
  { directory }: AddonOptions = {},
): Promise<void> => {
  if (ok && results.some(({ step }) => step === 'addons/manifests')) {
    await rm(unfinishedPath(session), { force: true })

    const haveAnyRun = results.some(
      ({ step, outcome }) => /^addons\/(manifests|charts)$/.test(step) && outcome !== 'done',
    )
    if (!haveAnyRun) await rememberAppliedFiles({ state: session.state, directory }, session)
  } else if (await hasAddons(session)) {
    await expectAddons(session)
  }
}

/**
 * Throws the problems of failed add-on steps if `isRequired`. Otherwise, as in a repair or an
 * upgrade, only warns about them.
 */
export const reportAddons = (
  { ctx }: Session,
  { results }: RunOutcome,
  isRequired: boolean,
): void => {
  const problems = results.flatMap(({ problem, more = [] }) => (problem ? [problem, ...more] : []))
  if (isRequired && problems.length > 0) {
    throw combineProblems(problems)
  }

  for (const problem of problems) {
    ctx.emit({ type: 'warned', problem: { ...problem, severity: 'warning' } })
  }
}
