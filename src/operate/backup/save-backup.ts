// Creates the encrypted backup of a cluster, whether quorate manages it or only observes it.
// `applied` is the record of the last completed change, and `intended` that of an unfinished one.

import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { type BackupKeys, createEncrypter } from '../../backup/keys.js'
import { openBackupLocation, withAbortSignal } from '../../backup/location.js'
import {
  appliedName,
  backupExtension,
  backupName,
  casDir,
  clusterFileName,
  flagsDir,
  intendedName,
  leafCertificatesName,
  type Manifest,
  snapshotName,
} from '../../backup/manifest.js'
import { type BackupFileContents, packBackup } from '../../backup/pack.js'
import { generateTempPath, removeAbandonedTempFiles } from '../../base/atomic-file.js'
import { sha256 } from '../../base/sha256.js'
import { fallBackTo } from '../../base/trace.js'
import type { EtcdClient, EtcdStatus } from '../../client/etcd.js'
import type { CallOptions } from '../../client/http-message.js'
import { toYaml } from '../../config/to-yaml.js'
import { saveAndDescribeSnapshot } from '../../etcd/snapshot.js'
import { isTooLargeToHash, readWholeStore } from '../../etcd/whole-store.js'
import {
  encryptionKeysFileName,
  readEncryption,
  serializeSharedKeys,
} from '../../features/encryption/render.js'
import type { Fleet } from '../../machine/fleet.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { packageVersion } from '../../package.js'
import { deriveBackupKey, saveBackupKeys } from '../../pki/backup-key.js'
import { casExist, exportCAs, readCAs } from '../../pki/cas.js'
import { exportLeaves } from '../../pki/share-leaves.js'
import { flagFiles } from '../../render/backup.js'
import { caDigest } from '../../render/identity.js'
import type { Session } from '../access/session.js'
import {
  describeChange,
  getNewestDataVersion,
  readApplied,
  readIntended,
} from '../state/applied.js'
import { formatChange } from '../state/change-record.js'
import { getStateRoot, type StateDir } from '../state/state.js'
import { readObservedFiles } from './observed-files.js'

export interface SavedBackup {
  name: string
  /** The local or remote directory that contains the backup. */
  place: string
  bytes: number
  manifest: Manifest
  ms: number
  /** Path of the local key, if the user has named no key that can decrypt the backup. */
  keyFile?: string
}

/** The public keys that open every backup of a cluster. An observed cluster has none. */
const listClusterRecipients = async ({ cluster, state }: Session): Promise<string[]> => {
  if (cluster.observed || !(await casExist(state.pki))) return []

  await saveBackupKeys(state)
  const { certificates } = await readCAs(state.pki)
  return [deriveBackupKey(certificates.ca.key).recipient, ...listOwnerRecipients(cluster)]
}

const listOwnerRecipients = ({ backup }: Cluster): string[] => (backup ? backup.recipients : [])

/**
 * Saves an encrypted backup to a directory: an etcd snapshot, and the cluster's keys and
 * configuration. `name` overrides the default file name.
 */
export const saveBackup = async (
  session: Session,
  directory: string,
  keys: BackupKeys,
  name?: string,
): Promise<SavedBackup> => {
  const startedMs = performance.now()
  const clusterRecipients = await listClusterRecipients(session)
  const { encrypter, keyFile } = await createEncrypter(keys, getStateRoot(), clusterRecipients)
  const hasOwnerKeys = listOwnerRecipients(session.cluster).length > 0

  const destination = openBackupLocation(directory)
  await destination.prepare()

  const snapshotPath = generateTempPath(join(session.state.dir, 'backup'))
  await removeAbandonedTempFiles(join(session.state.dir, 'backup'))

  try {
    const collectContents = session.cluster.observed ? collectObserved : collectManaged
    const { manifest, texts } = await collectContents(session, snapshotPath)

    const file = name ?? backupName(manifest)
    const archive = await packBackup(manifest, texts, snapshotPath, encrypter)
    const bytes = await destination.write(file, withAbortSignal(archive, session.ctx.signal))

    return {
      name: file,
      place: destination.name,
      bytes,
      manifest,
      ms: performance.now() - startedMs,
      ...(keyFile && !hasOwnerKeys ? { keyFile } : {}),
    }
  } finally {
    await rm(snapshotPath, { force: true })
  }
}

/** Where `backupBeforeChange` saves the backup with this name. */
export const getPreChangeBackupPath = ({ dir }: StateDir, name: string): string =>
  join(dir, 'snapshots', `${name}${backupExtension}`)

/**
 * Saves a backup in the state directory, under a name such as `before-v1.37.3`, and returns its
 * path. It replaces a backup with the same name.
 */
export const backupBeforeChange = async (session: Session, name: string): Promise<string> => {
  const path = getPreChangeBackupPath(session.state, name)
  await saveBackup(session, dirname(path), {}, basename(path))
  return path
}

/** Reads etcd's revision, hash and object count, which a test restore is compared with. */
const describeStore = async (client: EtcdClient, status: EtcdStatus, signal: AbortSignal) => {
  const { revision, version } = status
  const hashStore = async (options: CallOptions) =>
    isTooLargeToHash(status) ? { hash: '', compactRevision: 0 } : client.hashKv(revision, options)

  const countOptions = { prefix: true, countOnly: true, serializable: true, revision }
  const [{ count }, { hash, compactRevision }] = await readWholeStore(
    client,
    (options) =>
      Promise.all([
        client.range('/registry/', { ...countOptions, ...options }),
        hashStore(options),
      ]),
    { signal, silentMs: 30_000 },
  )

  return { version, etcd: { revision, hash, compactRevision, objects: count } }
}

interface BackupContents {
  manifest: Manifest
  texts: BackupFileContents
}

const takeSnapshot = (ctx: Session['ctx'], path: string) => {
  const onProgress = (done: number, total: number): void =>
    ctx.emit({ type: 'step.progress', step: 'backup', done, total, unit: 'bytes' })
  return saveAndDescribeSnapshot(ctx, path, { onProgress, durable: false }, describeStore)
}

const buildManifest = (
  header: Pick<Manifest, 'cluster' | 'authority' | 'at' | 'place' | 'observed'>,
  kubernetes: string,
  { saved, description }: Awaited<ReturnType<typeof takeSnapshot>>,
  texts: BackupFileContents,
): Manifest => {
  const digests = Object.entries(texts).map(([name, text]) => [
    name,
    { bytes: Buffer.byteLength(text), sha256: sha256(text) },
  ])

  return {
    v: 1,
    ...header,
    versions: { quorate: packageVersion, kubernetes, etcd: description.version },
    etcd: { ...description.etcd, machine: saved.machine },
    files: {
      ...Object.fromEntries(digests),
      [snapshotName]: { bytes: saved.bytes, sha256: saved.fileSha256 },
    },
  }
}

/**
 * Collects the backup of an observed cluster. Its configuration and keys are not stored locally, so
 * they are read from its machines.
 */
const collectObserved = async (session: Session, snapshotPath: string): Promise<BackupContents> => {
  const { cluster, ctx, state, credentials } = session
  if (!credentials || ctx.etcd.length === 0) {
    throw problemError('etcd-is-external', { cluster: cluster.name })
  }

  const at = new Date().toISOString()
  const snapshot = await takeSnapshot(ctx, snapshotPath)

  // Read the files after the snapshot, to include a Secret encryption key that was added meanwhile.
  const texts = await readObservedFiles(session)

  const client = await ctx.api(2000)
  const kubernetes = await client?.version().catch(fallBackTo(undefined))
  const header = {
    cluster: cluster.name,
    authority: caDigest(credentials.api.ca),
    at,
    place: state.providerName,
    observed: true as const,
  }

  return {
    manifest: buildManifest(header, kubernetes ?? cluster.kubernetesVersion, snapshot, texts),
    texts,
  }
}

/** Collects the backup of a cluster that quorate manages, mostly from the state directory. */
const collectManaged = async (
  { cluster, ctx, state }: Session,
  snapshotPath: string,
): Promise<BackupContents> => {
  const { emit } = ctx
  const intended = await readIntended(state)

  // Users may depend on a cluster whose first build was not completed, so back it up too.
  const applied = (await readApplied(state)) ?? intended
  if (!applied || ctx.etcd.length === 0) {
    throw problemError('cluster-not-built', { cluster: cluster.name })
  }

  if (intended && intended !== applied) {
    const text = `${describeChange(intended)} was not completed, so the backup has the cluster file from before it. Complete the change, then create another backup`
    emit({ type: 'note', level: 'warning', text })
  }

  const at = new Date().toISOString()
  const encryptionKeys = serializeSharedKeys(await readEncryption(state.pki))
  const snapshot = await takeSnapshot(ctx, snapshotPath)
  if (encryptionKeys !== serializeSharedKeys(await readEncryption(state.pki))) {
    throw problemError('keys-changed-during-backup')
  }

  const [cas, leafCertificates, flagFileContents] = await Promise.all([
    exportCAs(state.pki),
    exportLeaves(state.pki),
    readFlagFiles(ctx.fleet, applied.cluster, intended?.cluster),
  ])

  const texts: Record<string, string> = {
    [clusterFileName]: toYaml(applied.cluster),
    [appliedName]: formatChange(applied),
    ...(intended ? { [intendedName]: formatChange(intended) } : {}),
    [leafCertificatesName]: leafCertificates,
    ...Object.fromEntries(Object.entries(cas).map(([name, text]) => [casDir + name, text])),
    ...(encryptionKeys ? { [encryptionKeysFileName]: encryptionKeys } : {}),
    ...flagFileContents,
  }

  const header = {
    cluster: cluster.name,
    authority: caDigest(cas['ca.crt'] ?? ''),
    at,
    place: state.providerName,
  }

  const manifest = buildManifest(header, getNewestDataVersion(applied, intended), snapshot, texts)
  return { manifest, texts }
}

/**
 * Reads the files that API server flags refer to, from the first control plane that responds. Files
 * of an unfinished change take precedence, because some API servers may already use them, for
 * example to encrypt Secrets. Throws backup-file-missing.
 */
export const readFlagFiles = async (
  fleet: Fleet,
  applied: Cluster,
  intended = applied,
): Promise<Record<string, string>> => {
  const appliedPaths = flagFiles(applied)
  const intendedPaths = flagFiles(intended)
  const flags = Object.keys({ ...appliedPaths, ...intendedPaths })
  if (flags.length === 0) return {}

  const reads = controlPlanes(applied).map(async ({ name }) => {
    const readPath = async (path: string | undefined): Promise<string | undefined> =>
      path ? fleet.machine(name).read(path) : undefined

    const readFlagFile = async (flag: string) => {
      const text = (await readPath(intendedPaths[flag])) ?? (await readPath(appliedPaths[flag]))
      return { flag, text }
    }

    return { machine: name, texts: await Promise.all(flags.map(readFlagFile)) }
  })
  const { machine, texts } = await Promise.any(reads)

  const files: Record<string, string> = {}
  for (const { flag, text } of texts) {
    const path = appliedPaths[flag]
    if (text !== undefined) {
      files[flagsDir + flag] = text
    } else if (path) {
      throw problemError('backup-file-missing', { path, flag }, { machine })
    }
  }

  return files
}
