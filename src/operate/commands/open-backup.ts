import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type BackupKeys, decrypterFor } from '../../backup/keys.js'
import { casDir, type Manifest, snapshotName } from '../../backup/manifest.js'
import { splitBackup, stoppable } from '../../backup/place.js'
import { recognise } from '../../backup/raw-snapshot.js'
import { shrinkSnapshot } from '../../backup/shrink.js'
import { type Unpacked, unpack } from '../../backup/unpack.js'
import { besideOf, removeAbandoned } from '../../base/atomic-file.js'
import { fallBackTo } from '../../base/trace.js'
import { versionOfProgram } from '../../bundle/pins.js'
import { etcdMinorOf, etcdPartOf, minorNumberOf } from '../../config/etcd-versions.js'
import { fullShare } from '../../etcd/reclaim.js'
import type { Cluster } from '../../model/cluster.js'
import { problem, problemError } from '../../model/problem.js'
import { casExist, crossSignedName, exportCAs } from '../../pki/authorities.js'
import { isSuccessor } from '../../pki/rotation.js'
import { quotaBytesOf } from '../../render/etcd.js'
import { type Target, targetOf } from '../access/place.js'
import { findBackedUp, withSession } from '../access/target.js'
import type { ApplyOptions, CommandOptions } from '../options.js'
import { requireOthersGone } from '../reconcile/machines/previous-machines.js'
import { describeChange, readApplied, readIntended } from '../state/applied.js'
import { begunIn, clusterIn, versionIn } from '../state/saved-cluster.js'
import { placeOfName, type StateDir, stateOf, stateRoot } from '../state/state.js'
import {
  localSnapshot,
  type SnapshotOptions,
  targetOfSnapshot,
  unpackSnapshot,
} from './open-snapshot.js'

/**
 * A verified backup that can be restored to its cluster. Its data is stored unencrypted on this
 * computer until `discard` is called.
 */
export interface OpenBackup {
  name: string
  /** Its location, as the user named it. */
  from: string
  manifest: Manifest
  cluster: string
  /** Current data of the cluster, which a restore deletes. Undefined if no member responds. */
  present?: { revision: number; objects: number; machine: string }
  target: Target
  contents: Unpacked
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
  { gone, ...options }: SnapshotOptions & BackupKeys & Pick<ApplyOptions, 'gone'>,
): Promise<OpenBackup> => {
  const validateTarget = async (target: Target): Promise<Target> => {
    await requireOthersGone(target, gone)
    return target
  }

  const openedBackup = await openFor(backup, options, {
    forBackup: async (contents) =>
      validateTarget(await findBackupTarget(contents, file, options.emit)),
    forSnapshot: async () => validateTarget(await targetOfSnapshot(backup, file, options.emit)),
  })

  return withinQuota(openedBackup, options).catch(async (error: unknown) => {
    await openedBackup.discard()
    throw error
  })
}

/** Functions that return the cluster to restore. */
interface TargetResolver {
  forBackup(contents: Unpacked): Promise<Target>
  forSnapshot(): Promise<Target>
}

/** Like `openBackup`, but the caller chooses the target, and the snapshot is not shrunk. */
export const openFor = async (
  backup: string,
  options: SnapshotOptions & BackupKeys,
  resolver: TargetResolver,
): Promise<OpenBackup> => {
  const { emit, signal } = options
  const { place, name } = splitBackup(backup)

  const snapshotPath = besideOf(join(stateRoot(), 'restore'))
  await mkdir(stateRoot(), { recursive: true, mode: 0o700 })
  await removeAbandoned(join(stateRoot(), 'restore'))

  const discard = (): Promise<void> => rm(snapshotPath, { force: true })
  const { isRaw, content } = await recognise(stoppable(place.read(name), signal))

  try {
    const snapshotTarget = isRaw ? await resolver.forSnapshot() : undefined
    const contents = snapshotTarget
      ? await unpackSnapshot(content, { from: backup, name, snapshotPath }, snapshotTarget, options)
      : await unpack(content, await decrypterFor(options, stateRoot()), { name, snapshotPath })
    const { manifest } = contents
    if (manifest.observed) throw problemError('backup-of-observed-cluster', { name })

    const target = snapshotTarget ?? (await resolver.forBackup(contents))
    const { cluster, state } = target
    if (cluster.etcd.external) throw problemError('etcd-is-external', { cluster: cluster.name })

    const localCAs = await casHere(state)
    const backupCAs = casIn(contents)
    if (localCAs && !succeeds(localCAs, backupCAs) && !succeeds(backupCAs, localCAs)) {
      throw problemError('backup-of-another-cluster', {
        name,
        backup: manifest.cluster,
        cluster: cluster.name,
      })
    }

    const kubernetes = isRaw ? manifest.versions.kubernetes : versionIn(contents)
    requireCompatibleVersions(name, { ...manifest.versions, kubernetes }, cluster)

    const currentData = localCAs && (await readCurrentData(target, { emit, signal }))
    return {
      name,
      from: backup,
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
export const withinQuota = async (
  backup: OpenBackup,
  options: SnapshotOptions,
): Promise<OpenBackup> => {
  const { manifest, name } = backup
  const quotaBytes = quotaBytesOf(backup.target.cluster)
  const isNearlyFull = (bytes = 0): boolean => bytes > fullShare * quotaBytes
  if (!isNearlyFull(manifest.files[snapshotName]?.bytes)) return backup

  const snapshot = localSnapshot(backup, backup.target, options)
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

export const casHere = async ({ pki }: StateDir): Promise<CaFiles | undefined> =>
  (await casExist(pki)) ? exportCAs(pki) : undefined

export const casIn = ({ texts }: Unpacked): CaFiles => {
  const caEntries = Object.entries(texts).filter(([path]) => path.startsWith(casDir))
  return Object.fromEntries(caEntries.map(([path, text]) => [path.slice(casDir.length), text]))
}

/** Whether the CA in `files` is the one in `previous`, or has replaced it in a rotation. */
export const succeeds = (files: CaFiles, previous: CaFiles): boolean =>
  isSuccessor(files['ca.crt'] ?? '', files[crossSignedName] ?? '', previous['ca.crt'] ?? '')

const findBackupTarget = async (
  contents: Unpacked,
  file: string | undefined,
  emit: CommandOptions['emit'],
): Promise<Target> => {
  const { cluster, place } = contents.manifest
  if (file !== undefined) {
    const target = await findBackedUp(file, emit)
    if (target.cluster.name === cluster) return target

    throw problemError('backup-of-another-cluster', {
      name: file,
      backup: cluster,
      cluster: target.cluster.name,
    })
  }

  const localPlace = placeOfName(cluster)
  const state = localPlace && stateOf(cluster, localPlace)

  // An interrupted restore may have begun on other machines than those of the last completed
  // change.
  const lastChange = state && ((await readIntended(state)) ?? (await readApplied(state)))
  if (lastChange) return targetOf(lastChange.cluster, localPlace)

  const unfinishedChange = begunIn(contents)
  if (unfinishedChange) {
    const text = `when this backup was made, ${describeChange(unfinishedChange)} was not completed. The cluster will be as before that change. To restore it with the change, add the cluster file`
    emit({ type: 'note', level: 'warning', text })
  }

  return targetOf(clusterIn(contents), localPlace ?? place)
}

/** etcd and Kubernetes can read data of their own minor version and the previous one. */
const requireCompatibleVersions = (
  name: string,
  versions: Manifest['versions'],
  cluster: Cluster,
): void => {
  const pairs = [
    ['etcd', versions.etcd, versionOfProgram('etcd', etcdPartOf(etcdMinorOf(cluster))) ?? ''],
    ['Kubernetes', versions.kubernetes, cluster.kubernetesVersion],
  ] as const

  for (const [component, backupVersion, clusterVersion] of pairs) {
    const minorsAhead = minorNumberOf(clusterVersion) - minorNumberOf(backupVersion)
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
