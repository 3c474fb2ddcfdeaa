import { withKubernetesVersion } from '../../config/edit-version.js'
import { nextVersion } from '../../config/version-change.js'
import { firstCurrentMinor, parseVersion } from '../../config/versions.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import { withoutEtcdVersion, withoutKeptPrograms } from '../../features/takeover/config.js'
import { keepsPrograms } from '../../features/takeover/model.js'
import { keepsProxyMode } from '../../features/takeover/operate/proxy-mode.js'
import type { Cluster } from '../../model/cluster.js'
import type { ClientFigures } from '../../model/event.js'
import type { Plan } from '../../model/plan.js'
import { problemError } from '../../model/problem.js'
import { loadOrDefault } from '../access/load.js'
import { placeOf, type Target, targetOf } from '../access/place.js'
import { requireRunning } from '../access/running.js'
import { change, preview } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { applying, proposalToApply } from '../reconcile/apply.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { backupBefore } from '../reconcile/versions/kubernetes.js'
import { readApplied, readVersionRecord } from '../state/applied.js'
import { chooseVersion, type VersionChange } from '../state/version-record.js'
import { editClusterFile } from './edit-cluster-file.js'

export interface UpgradeRequest extends ApplyOptions {
  /**
   * Default: the newest possible pinned version. With `back`, the version before the last upgrade.
   */
  to?: string | undefined
  back?: boolean
}

export interface UpgradePlan extends VersionChange {
  plan: Plan
}

export interface UpgradeResult extends ApplyResult {
  from: string
  to: string
  /** Path of the backup from before the upgrade. */
  snapshot: string
  clients: ClientFigures[]
}

/** A request with all defaults filled in. Nothing was changed yet. */
interface Upgrade {
  versions: VersionChange
  /** The cluster in the file, with the new version. */
  after: Target
  inFile: Cluster
  /** Writes the new version into the cluster file. */
  save: () => Promise<void>
}

const resolve = async (file: string, request: UpgradeRequest): Promise<Upgrade> => {
  const { to, back = false, probes, emit } = request
  parseProbes(probes)

  const cluster = await loadOrDefault(file, emit)
  const target = targetOf(cluster, placeOf(cluster))
  await requireRunning(target, 'upgrade NAME')

  const [last, applied] = await Promise.all([
    readVersionRecord(target.state),
    readApplied(target.state),
  ])
  if (!applied) throw problemError('cluster-not-built', { cluster: target.cluster.name })

  const running = applied.cluster.kubernetesVersion
  // An adopted cluster gets the programs of quorate even if no newer version is pinned, or an
  // interrupted upgrade has already changed it.
  const isBegun = last?.ended === false
  const staysAt =
    keepsPrograms(applied.cluster) &&
    !back &&
    !isBegun &&
    (!nextVersion(running) || !keepsPrograms(cluster))
      ? cluster.kubernetesVersion
      : undefined

  const versions = chooseVersion(running, last, { to: to ?? staysAt, back })
  // An interrupted upgrade has decided that already, and its API may be down.
  const proxyVersion =
    isBegun || back || (await keepsProxyMode(target, request)) ? versions.to : undefined

  // etcd 3.5 ends with the version with which kubeadm ends it.
  const endsOldEtcd =
    !back && cluster.etcd.version === '3.5' && parseVersion(versions.to).minor >= firstCurrentMinor
  const edited = await editClusterFile(file, (text) =>
    withoutKeptPrograms(
      withKubernetesVersion(endsOldEtcd ? withoutEtcdVersion(text) : text, versions.to),
      proxyVersion,
    ),
  )

  return {
    versions,
    after: targetOf(edited.cluster, target.state.place),
    inFile: cluster,
    save: edited.save,
  }
}

/** Runs the checks of an upgrade and returns its plan. */
export const planUpgrade = async (file: string, request: UpgradeRequest): Promise<UpgradePlan> => {
  const { versions, after, inFile } = await resolve(file, request)
  return {
    ...versions,
    plan: await preview(proposalToApply({ file, version: 'any' }, { inFile }), after, request),
  }
}

/**
 * Changes the Kubernetes version in the cluster file and on one machine after another. Measures the
 * outage for clients. Before that, saves a backup. After an interruption, another call continues.
 * Throws the reason if the cluster cannot change to this version, and the errors of `apply`.
 */
export const upgrade = async (file: string, request: UpgradeRequest): Promise<UpgradeResult> => {
  const { versions, after, inFile, save } = await resolve(file, request)
  const { from, to } = versions
  const result = await change(
    applying('upgrade', { file, version: 'any' }, { inFile, measure: true, onAccepted: save }),
    after,
    request,
  )

  return {
    ...result,
    from,
    to,
    snapshot: backupBefore(after.state, to),
    clients: result.clients ?? [],
  }
}
