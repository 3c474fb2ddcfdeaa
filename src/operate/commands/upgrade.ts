// `quorate upgrade` writes a new Kubernetes version into the cluster file and applies it, with the
// pinned containerd, runc, etcd and CoreDNS. Pinned versions are those that this quorate release
// lists. Kept components are those that an adopted kubeadm cluster still runs from before its
// takeover, and that an upgrade replaces.

import { isDeepStrictEqual } from 'node:util'
import { getComponentVersions, withUpgradedComponents } from '../../config/component-versions.js'
import { withKubernetesVersion } from '../../config/edit-version.js'
import { nextVersion } from '../../config/version-change.js'
import { firstCurrentMinor, parseVersion } from '../../config/versions.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import { keepDisabledAddons } from '../../features/addons/operate/disabled-addons.js'
import { withoutEtcdVersion, withoutKeptComponents } from '../../features/takeover/config.js'
import { keepsComponents } from '../../features/takeover/model.js'
import { keepsProxyMode } from '../../features/takeover/operate/proxy-mode.js'
import type { Cluster } from '../../model/cluster.js'
import type { ClientStats } from '../../model/event.js'
import type { Plan } from '../../model/plan.js'
import { problemError } from '../../model/problem.js'
import { chooseProviderName, createTarget, type Target } from '../access/cluster-target.js'
import { loadClusterOrDefault } from '../access/load.js'
import { requireRunning } from '../access/require-running.js'
import { previewChange, runChange } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { buildApplyCommand, buildApplyProposal } from '../reconcile/apply.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { findPreUpgradeBackup } from '../reconcile/versions/kubernetes.js'
import { readApplied, readVersionRecord } from '../state/applied.js'
import { chooseVersion, type VersionChange } from '../state/version-record.js'
import { editClusterFile } from './edit-cluster-file.js'

export interface UpgradeRequest extends ApplyOptions {
  /**
   * Default: the newest possible pinned version. With `back`, the version before the last upgrade.
   */
  to?: string | undefined
  /** Downgrade instead. */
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
  clients: ClientStats[]
}

/** A request with all defaults filled in. Nothing was changed yet. */
interface ResolvedUpgrade {
  versions: VersionChange
  /** The cluster in the file, with the new version. */
  target: Target
  /** The cluster as it was last applied. */
  running: Cluster
  /** The cluster in the file before the edit. */
  inFile: Cluster | undefined
  /** Writes the new version into the cluster file. */
  save: () => Promise<void>
}

/** If no newer Kubernetes is pinned, the other components may still need an upgrade. */
const findVersionToStayAt = (
  running: Cluster,
  inFile: Cluster,
  hasVersion: boolean,
): string | undefined => {
  if (hasVersion || nextVersion(running.kubernetesVersion)) return undefined

  const upgradedVersions = getComponentVersions(withUpgradedComponents(inFile))
  const isCurrent = isDeepStrictEqual(upgradedVersions, getComponentVersions(running))
  return isCurrent ? undefined : running.kubernetesVersion
}

export const resolveUpgrade = async (
  file: string,
  request: UpgradeRequest,
): Promise<ResolvedUpgrade> => {
  const { to, back: isRollback = false, probes, emit } = request
  // Throws for an invalid URL before anything changes.
  parseProbes(probes)

  const cluster = await loadClusterOrDefault(file, emit)
  const target = createTarget(cluster, chooseProviderName(cluster))
  await requireRunning(target, 'upgrade NAME')

  const [lastUpgrade, applied] = await Promise.all([
    readVersionRecord(target.state),
    readApplied(target.state),
  ])
  if (!applied) throw problemError('cluster-not-built', { cluster: target.cluster.name })

  const runningVersion = applied.cluster.kubernetesVersion
  const isResuming = lastUpgrade?.ended === false

  // An adopted cluster switches to quorate's binaries at the version in its file if no newer
  // version is pinned, or if an interrupted upgrade has already edited the file.
  const replacesKeptBinaries = keepsComponents(applied.cluster) && !isRollback && !isResuming
  const usesFileVersion =
    replacesKeptBinaries && (!nextVersion(runningVersion) || !keepsComponents(cluster))
  const defaultVersion = usesFileVersion
    ? cluster.kubernetesVersion
    : findVersionToStayAt(applied.cluster, target.cluster, isRollback || isResuming)
  const versions = chooseVersion(runningVersion, lastUpgrade, {
    to: to ?? defaultVersion,
    back: isRollback,
  })

  // An interrupted upgrade has already decided on the kube-proxy mode, and its API may be down, so
  // do not query it again.
  const keepsProxy = isResuming || isRollback || (await keepsProxyMode(target, request))
  const proxyVersion = keepsProxy ? versions.to : undefined

  // The cluster moves off etcd 3.5 at the same Kubernetes version as it would with kubeadm.
  const dropsOldEtcd =
    !isRollback &&
    cluster.etcd.version === '3.5' &&
    parseVersion(versions.to).minor >= firstCurrentMinor

  const editedFile = await editClusterFile(file, (text) => {
    const baseText = dropsOldEtcd ? withoutEtcdVersion(text) : text
    const upgradedText = withKubernetesVersion(baseText, versions.to)
    return withoutKeptComponents(upgradedText, proxyVersion)
  })

  const editedTarget = createTarget(editedFile.cluster, target.state.providerName)
  // A rollback concerns only Kubernetes, and must not wait for other downloads.
  const upgraded = isRollback ? editedTarget.cluster : withUpgradedComponents(editedTarget.cluster)
  return {
    versions,
    running: applied.cluster,
    ...(await keepDisabledAddons({ ...editedTarget, cluster: upgraded }, cluster, emit)),
    save: editedFile.save,
  }
}

/** Runs the checks of an upgrade and returns its plan. */
export const planUpgrade = async (file: string, request: UpgradeRequest): Promise<UpgradePlan> => {
  const { versions, target, inFile } = await resolveUpgrade(file, request)
  const proposal = buildApplyProposal({ file, version: 'any' }, { inFile })

  return { ...versions, plan: await previewChange(proposal, target, request) }
}

/**
 * Changes the Kubernetes version in the cluster file and on one machine after another. Measures the
 * outage for clients. Before that, saves a backup. After an interruption, another call continues.
 * Throws the reason if the cluster cannot change to this version, and the errors of `apply`.
 */
export const upgrade = async (file: string, request: UpgradeRequest): Promise<UpgradeResult> => {
  const { versions, target, inFile, save } = await resolveUpgrade(file, request)
  const { from, to } = versions

  const scope = { inFile, measure: true, onAccepted: save }
  const command = buildApplyCommand('upgrade', { file, version: 'any' }, scope)
  const result = await runChange(command, target, request)

  return {
    ...result,
    from,
    to,
    snapshot: findPreUpgradeBackup(target.state, to),
    clients: result.clients ?? [],
  }
}
