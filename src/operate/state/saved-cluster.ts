// Reads the cluster spec and the change records that are stored in a backup.

import { existsSync } from 'node:fs'
import { appliedName, intendedName } from '../../backup/manifest.js'
import type { UnpackedBackup } from '../../backup/unpack.js'
import { compareVersions } from '../../base/version.js'
import { isSupported, knownVersions } from '../../config/versions.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { getNewestDataVersion, selectUnfinishedChange } from './applied.js'
import { type ChangeRecord, parseChange } from './change-record.js'

/**
 * A backup names the SSH key files of the computer that created it. If one is missing here, ssh
 * would not try any other key, so the setting is dropped.
 */
const withoutMissingSshFiles = (machine: MachineSpec): MachineSpec => {
  if (!machine.ssh) return machine

  const isUsable = ([field, value]: [string, unknown]): boolean =>
    !field.endsWith('File') || existsSync(String(value))

  return { ...machine, ssh: Object.fromEntries(Object.entries(machine.ssh).filter(isUsable)) }
}

/** The last change that was completed before the backup. */
export const getBackupAppliedChange = ({ texts }: UnpackedBackup): ChangeRecord => {
  const applied = parseChange(texts[appliedName] ?? '', `${appliedName} in the backup`)
  return {
    ...applied,
    cluster: { ...applied.cluster, machines: applied.cluster.machines.map(withoutMissingSshFiles) },
  }
}

/** The change that was unfinished when the backup was created, if any. */
export const getBackupUnfinishedChange = (backup: UnpackedBackup): ChangeRecord | undefined => {
  const applied = getBackupAppliedChange(backup)
  const text = backup.texts[intendedName]
  if (text === undefined) return undefined

  return selectUnfinishedChange(applied, parseChange(text, `${intendedName} in the backup`))
}

/**
 * The Kubernetes version that wrote the data. Parts of the cluster may have had a newer one than
 * the last completed change.
 */
export const getBackupKubernetesVersion = (backup: UnpackedBackup): string => {
  const recordedVersion = getNewestDataVersion(
    getBackupAppliedChange(backup),
    getBackupUnfinishedChange(backup),
  )
  const manifestVersion = backup.manifest.versions.kubernetes

  return compareVersions(recordedVersion, manifestVersion) < 0 ? manifestVersion : recordedVersion
}

/**
 * The version that wrote the data if it is supported, otherwise the first pinned version that can
 * read the data.
 */
const chooseRestoreVersion = (dataVersion: string): string => {
  if (isSupported(dataVersion)) return dataVersion

  const firstCompatible = knownVersions.find(
    (version) => compareVersions(version, dataVersion) >= 0,
  )
  return firstCompatible ?? knownVersions.at(-1) ?? dataVersion
}

/**
 * The cluster to build from a backup when there is no cluster file. It has the spec of the last
 * completed change, which is known to have worked.
 */
export const getBackupCluster = (backup: UnpackedBackup): Cluster => {
  const kubernetesVersion = chooseRestoreVersion(getBackupKubernetesVersion(backup))
  return { ...getBackupAppliedChange(backup).cluster, kubernetesVersion }
}
