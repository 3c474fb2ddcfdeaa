// The read-only first half of a restore: decrypts and verifies a backup, and finds the cluster to
// restore it to. restore.ts does the rest.

import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { BackupKeys } from '../../backup/keys.js'
import { withAbortSignal } from '../../backup/location.js'
import { casDir, type Manifest, snapshotName } from '../../backup/manifest.js'
import { detectRawSnapshot } from '../../backup/raw-snapshot.js'
import { shrinkSnapshot } from '../../backup/shrink.js'
import { type UnpackedBackup, unpackBackup } from '../../backup/unpack.js'
import { generateTempPath, removeAbandonedTempFiles } from '../../base/atomic-file.js'
import { fallBackTo } from '../../base/trace.js'
import { getComponentVersions, withHeldVersions } from '../../config/component-versions.js'
import { parseMinorNumber } from '../../config/etcd-versions.js'
import { nearlyFullRatio } from '../../etcd/reclaim.js'
import type { Cluster } from '../../model/cluster.js'
import { problem, problemError } from '../../model/problem.js'
import { casExist, crossSignedName, exportCAs } from '../../pki/cas.js'
import { isSuccessor } from '../../pki/rotation.js'
import { getEtcdQuotaBytes } from '../../render/etcd.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findTargetToBackUp, withSession } from '../access/find-target.js'
import { loadClusterOrDefault } from '../access/load.js'
import { createBackupDecrypter, type FoundBackup, withBackup } from '../backup/find-backups.js'
import type { ApplyOptions, CommandOptions } from '../options.js'
import { requirePreviousMachinesGone } from '../reconcile/machines/previous-machines.js'
import { describeChange, readApplied, readIntended } from '../state/applied.js'
import {
  getBackupAppliedChange,
  getBackupCluster,
  getBackupKubernetesVersion,
  getBackupUnfinishedChange,
} from '../state/saved-cluster.js'
import { findProviderName, getStateDir, getStateRoot, type StateDir } from '../state/state.js'
import {
  findSnapshotTarget,
  type SnapshotOptions,
  toLocalSnapshot,
  unpackSnapshot,
} from './open-snapshot.js'

/**
 * A verified backup that can be restored to its cluster. Its data is stored unencrypted on this
 * computer until `discard` is called.
 */
export interface OpenBackup {
  name: string
  /** Its location as the user named it, or its name if it is on a control plane. */
  from: string
  manifest: Manifest
  cluster: string
  /** Current data of the cluster, which a restore deletes. Undefined if no member responds. */
  present?: { revision: number; objects: number; machine: string }
  target: Target
  contents: UnpackedBackup
  snapshotPath: string
  discard(): Promise<void>
}

/**
 * Reads and verifies a backup or a raw etcd snapshot, and determines the cluster to restore:
 * from the given file, or a cluster with the same name that this computer manages, or the
 * description in the backup. Changes nothing. Throws backup-of-another-cluster,
 * backup-version-unsupported, machines-not-in-file and the errors of `unpack`, `unpackSnapshot` and
 * `shrinkSnapshot`.
 */
export const openBackup = async (
  backup: string,
  file: string | undefined,
  { gone: lostMachines, ...options }: SnapshotOptions & BackupKeys & Pick<ApplyOptions, 'gone'>,
): Promise<OpenBackup> => {
  const validateTarget = async (target: Target): Promise<Target> => {
    await requirePreviousMachinesGone(target, lostMachines)
    return target
  }

  const openedBackup = await openBackupWith(backup, options, {
    forBackup: async (contents) =>
      validateTarget(await findBackupTarget(contents, file, options.emit)),
    forSnapshot: async () => validateTarget(await findSnapshotTarget(backup, file, options.emit)),
  })

  return shrinkToQuota(openedBackup, options).catch(async (error: unknown) => {
    await openedBackup.discard()
    throw error
  })
}

/** Functions that return the cluster to restore. */
interface TargetResolver {
  forBackup(contents: UnpackedBackup): Promise<Target>
  forSnapshot(): Promise<Target>
}

/** Like `openBackup`, but the caller chooses the target, and the snapshot is not shrunk. */
export const openBackupWith = (
  backup: string,
  options: SnapshotOptions & BackupKeys,
  resolver: TargetResolver,
): Promise<OpenBackup> =>
  withBackup(backup, options.emit, (found) => openFoundBackup(found, options, resolver))

const openFoundBackup = async (
  { location, name, from }: FoundBackup,
  options: SnapshotOptions & BackupKeys,
  resolver: TargetResolver,
): Promise<OpenBackup> => {
  const { emit, signal } = options

  const snapshotPath = generateTempPath(join(getStateRoot(), 'restore'))
  await mkdir(getStateRoot(), { recursive: true, mode: 0o700 })
  await removeAbandonedTempFiles(join(getStateRoot(), 'restore'))

  const discard = (): Promise<void> => rm(snapshotPath, { force: true })
  const { isRaw, content } = await detectRawSnapshot(withAbortSignal(location.read(name), signal))

  try {
    const snapshotTarget = isRaw ? await resolver.forSnapshot() : undefined
    const contents = snapshotTarget
      ? await unpackSnapshot(content, { from, name, snapshotPath }, snapshotTarget, options)
      : await unpackBackup(content, await createBackupDecrypter(name, options), {
          name,
          snapshotPath,
        })
    const { manifest } = contents
    if (manifest.observed) throw problemError('backup-of-observed-cluster', { name })

    const target = snapshotTarget ?? (await resolver.forBackup(contents))
    const { cluster, state } = target
    if (cluster.etcd.external) throw problemError('etcd-is-external', { cluster: cluster.name })

    const localCAs = await readLocalCaFiles(state)
    const backupCAs = getBackupCaFiles(contents)
    if (
      localCAs &&
      !isSameOrSuccessorCa(localCAs, backupCAs) &&
      !isSameOrSuccessorCa(backupCAs, localCAs)
    ) {
      throw problemError('backup-of-another-cluster', {
        name,
        backup: manifest.cluster,
        cluster: cluster.name,
      })
    }

    const kubernetes = isRaw ? manifest.versions.kubernetes : getBackupKubernetesVersion(contents)
    requireCompatibleVersions(name, { ...manifest.versions, kubernetes }, cluster)

    const currentData = localCAs && (await readCurrentData(target, { emit, signal }))
    return {
      name,
      from,
      manifest,
      cluster: cluster.name,
      target,
      contents,
      snapshotPath,
      discard,
      ...(currentData ? { present: currentData } : {}),
    }
  } catch (error) {
    await content.return(undefined)
    await discard()
    signal.throwIfAborted()
    throw error
  }
}

/**
 * Shrinks the snapshot of a full or nearly full database on this computer, while the cluster still
 * serves.
 */
export const shrinkToQuota = async (
  backup: OpenBackup,
  options: SnapshotOptions,
): Promise<OpenBackup> => {
  const { manifest, name } = backup
  const quotaBytes = getEtcdQuotaBytes(backup.target.cluster)
  const isNearlyFull = (bytes = 0): boolean => bytes > nearlyFullRatio * quotaBytes
  if (!isNearlyFull(manifest.files[snapshotName]?.bytes)) return backup

  const snapshot = toLocalSnapshot(backup, backup.target, options)
  options.emit({
    type: 'note',
    level: 'info',
    text: `etcd was nearly full: deleting the history from a copy of ${name}`,
  })

  const { bytes, fileSha256: sha256 } = await shrinkSnapshot(snapshot, quotaBytes)
  if (isNearlyFull(bytes)) {
    const data = { name, size: Math.round(bytes / 1024 ** 2), quota: quotaBytes / 1024 ** 2 }
    options.emit({
      type: 'warned',
      problem: problem('snapshot-nearly-full', data, { severity: 'warning' }),
    })
  }

  return {
    ...backup,
    manifest: { ...manifest, files: { ...manifest.files, [snapshotName]: { bytes, sha256 } } },
  }
}

type CaFiles = Record<string, string>

export const readLocalCaFiles = async ({ pki }: StateDir): Promise<CaFiles | undefined> =>
  (await casExist(pki)) ? exportCAs(pki) : undefined

export const getBackupCaFiles = ({ texts }: UnpackedBackup): CaFiles => {
  const caEntries = Object.entries(texts).filter(([path]) => path.startsWith(casDir))
  return Object.fromEntries(caEntries.map(([path, text]) => [path.slice(casDir.length), text]))
}

/** Whether the CA in `files` is the one in `previous`, or has replaced it in a rotation. */
export const isSameOrSuccessorCa = (files: CaFiles, previous: CaFiles): boolean =>
  isSuccessor(files['ca.crt'] ?? '', files[crossSignedName] ?? '', previous['ca.crt'] ?? '')

/** Without records on this computer, the backup says which versions the file leaves open. */
const withBackupVersions = async (
  target: Target,
  file: string,
  contents: UnpackedBackup,
): Promise<Target> => {
  const { cluster, state } = target
  if (cluster.observed || (await readApplied(state)) || (await readIntended(state))) return target

  const saved = getBackupCluster(contents)
  const { versionByDefault } = await loadClusterOrDefault(file, () => {})
  const { kubernetesVersion } = versionByDefault ? saved : cluster
  const restored = withHeldVersions({ ...cluster, kubernetesVersion }, saved.heldVersions)

  return createTarget(restored, state.providerName)
}

const findBackupTarget = async (
  contents: UnpackedBackup,
  file: string | undefined,
  emit: CommandOptions['emit'],
): Promise<Target> => {
  const { cluster, place: backupProviderName } = contents.manifest
  if (file !== undefined) {
    const target = await findTargetToBackUp(file, emit, getBackupAppliedChange(contents).cluster)
    if (target.cluster.name === cluster) return withBackupVersions(target, file, contents)

    throw problemError('backup-of-another-cluster', {
      name: file,
      backup: cluster,
      cluster: target.cluster.name,
    })
  }

  const localProviderName = findProviderName(cluster)
  const state = localProviderName && getStateDir(cluster, localProviderName)

  // Prefer the record of an unfinished change: an interrupted restore may have started on other
  // machines than those of the last completed change.
  const lastChange = state && ((await readIntended(state)) ?? (await readApplied(state)))
  if (lastChange) return createTarget(lastChange.cluster, localProviderName)

  const unfinishedChange = getBackupUnfinishedChange(contents)
  if (unfinishedChange) {
    const text = `when this backup was made, ${describeChange(unfinishedChange)} was not completed. The cluster will be as before that change. To restore it with the change, add the cluster file`
    emit({ type: 'note', level: 'warning', text })
  }

  return createTarget(getBackupCluster(contents), localProviderName ?? backupProviderName)
}

/**
 * Throws unless etcd and Kubernetes can read the backup: it must be of their own minor version or
 * the previous one.
 */
const requireCompatibleVersions = (
  name: string,
  versions: Manifest['versions'],
  cluster: Cluster,
): void => {
  const etcdVersion = getComponentVersions(cluster).etcd
  const pairs = [
    ['etcd', versions.etcd, etcdVersion],
    ['Kubernetes', versions.kubernetes, cluster.kubernetesVersion],
  ] as const

  for (const [component, backupVersion, clusterVersion] of pairs) {
    const minorsAhead = parseMinorNumber(clusterVersion) - parseMinorNumber(backupVersion)
    if (minorsAhead !== 0 && minorsAhead !== 1) {
      throw problemError('backup-version-unsupported', {
        name,
        program: component,
        have: backupVersion,
        want: clusterVersion,
        quorate: versions.quorate,
      })
    }
  }
}

/** Reports the data of the etcd member with the highest revision. Needs no quorum. */
const readCurrentData = (target: Target, options: CommandOptions): Promise<OpenBackup['present']> =>
  withSession(target, options, async ({ ctx }) => {
    const queries = ctx.etcd.map(async ({ machine, client }) => {
      const { revision, count } = await client.range('/registry/', {
        prefix: true,
        countOnly: true,
        serializable: true,
        deadlineMs: 4000,
      })

      return { revision, objects: count, machine }
    })

    const results = await Promise.allSettled(queries)
    const responses = results
      .filter((result) => result.status === 'fulfilled')
      .map(({ value }) => value)

    return responses.sort((a, b) => b.revision - a.revision)[0]
  }).catch(fallBackTo(undefined))
