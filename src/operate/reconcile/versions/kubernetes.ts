// Validates a change of the Kubernetes version, and saves a backup before it. The baseline is the
// state of the cluster before the change.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { isOlderVersion } from '../../../base/version.js'
import { getComponentVersions, toMinorVersion } from '../../../config/component-versions.js'
import { oldestKubeletMinor } from '../../../config/kubelet-versions.js'
import { kubeletSkew, parseVersion } from '../../../config/versions.js'
import { releasedMachines } from '../../../features/takeover/model.js'
import { type Problem, problem } from '../../../model/problem.js'
import { phase, type Stage } from '../../../plan/phases.js'
import { requireApi } from '../../../steps/api-access.js'
import type { StepWork } from '../../../steps/step.js'
import { backupBeforeChange, getPreChangeBackupPath } from '../../backup/save-backup.js'
import { type Baseline, listFailedChecks } from '../../change/baseline.js'
import type { ChangeContext } from '../../change/context.js'
import { resolveVersionChange } from '../../change/versions.js'
import type { StateDir } from '../../state/state.js'
import type { Preparation } from '../plan/round.js'
import { findRemovedApiObjects, warnOfDeprecatedRequests } from './removed-apis.js'

/**
 * Path of the backup from before the change to a version, or of the snapshot that an earlier
 * release saved instead. Empty if there is none.
 */
export const findPreUpgradeBackup = (state: StateDir, version: string): string => {
  const backupPath = getPreChangeBackupPath(state, `before-${version}`)
  const legacySnapshotPath = join(state.dir, 'snapshots', `before-${version}.db`)
  return [backupPath, legacySnapshotPath].find((path) => existsSync(path)) ?? ''
}

/**
 * Refuses a Kubernetes upgrade if kubelets are too old for it, or if objects use APIs that it
 * removes. A downgrade only requires a ready API server, which implies that etcd has a quorum.
 * Throws if the cluster cannot change to the version at all.
 */
export const validateVersionChange = async ({
  baseline,
  session,
}: ChangeContext): Promise<Problem[]> => {
  const change = resolveVersionChange(baseline)
  if (!change || change.continues) return []

  const { ctx, connections } = await session()
  if (isOlderVersion(change.to, change.from)) {
    await requireApi(ctx)
    return []
  }

  const { minor } = parseVersion(change.to)
  const oldestKubelet = oldestKubeletMinor(baseline.applied?.cluster ?? baseline.cluster)
  if (minor - oldestKubelet > kubeletSkew) {
    return [problem('kubelets-too-old', { minor: oldestKubelet, from: change.from, to: change.to })]
  }

  const isPatchUpgrade = minor === parseVersion(change.from).minor
  if (isPatchUpgrade) return []

  // Skip the API queries for an unhealthy cluster: a guard refuses its upgrade anyway.
  if (baseline.checks.length === 0 || listFailedChecks(baseline).length > 0) return []

  await warnOfDeprecatedRequests(connections?.apiServers.values() ?? [], minor, ctx.emit)
  const errors = await findRemovedApiObjects(ctx, change.to)
  return errors.map((error) => error.problem)
}

const backupStage: Stage = {
  id: 'backup',
  title: 'Backup',
  phases: [phase('backup/save', 'a backup is saved on this computer', 'cluster')],
}

/** A new minor version of etcd has its own backup. */
const startsEtcdPatch = ({ applied, intended, cluster }: Baseline): boolean => {
  if (!applied || intended || cluster.etcd.external) return false

  const from = getComponentVersions(applied.cluster).etcd
  const to = getComponentVersions(cluster).etcd
  return from !== to && toMinorVersion(from) === toMinorVersion(to)
}

/**
 * Saves a backup before the version of Kubernetes or the patch of etcd changes, or before an
 * adopted node gives up the binaries that it had kept. A resumed change saves no second backup.
 */
export const backupBeforeVersion = ({ baseline, session }: ChangeContext): Preparation[] => {
  const change = resolveVersionChange(baseline)
  const { applied, intended, cluster } = baseline
  const replacesKeptBinaries =
    applied !== undefined && !intended && releasedMachines(applied.cluster, cluster).length > 0
  const needsBackup = change ? !change.continues : replacesKeptBinaries
  const { etcd } = getComponentVersions(cluster)
  if (!needsBackup && !startsEtcdPatch(baseline)) return []

  const backupName = needsBackup ? `before-${cluster.kubernetesVersion}` : `before-etcd-${etcd}`

  const save: StepWork = {
    observe: async () => ({ state: 'todo', reason: 'before the binaries change' }),
    run: async () => {
      await backupBeforeChange(await session(), backupName)
    },
  }

  return [() => ({ stages: [backupStage], work: { 'backup/save': save } })]
}

export const noteVersionChange = ({ baseline, options }: ChangeContext): void => {
  const change = resolveVersionChange(baseline)
  if (change) {
    options.emit({
      type: 'note',
      level: 'info',
      text: `Kubernetes ${change.from} becomes ${change.to}`,
    })
  }
}
