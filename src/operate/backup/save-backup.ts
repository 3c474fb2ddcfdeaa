import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { type BackupKeys, encrypterFor, ownKey } from '../../backup/keys.js'
import {
  appliedName,
  backupEnding,
  backupName,
  casDir,
  clusterFileName,
  flagsDir,
  intendedName,
  leavesName,
  type Manifest,
  snapshotName,
} from '../../backup/manifest.js'
import { type Contents, pack } from '../../backup/pack.js'
import { openPlace, stoppable } from '../../backup/place.js'
import { besideOf, removeAbandoned } from '../../base/atomic-file.js'
import { sha256 } from '../../base/sha256.js'
import { fallBackTo } from '../../base/trace.js'
import type { EtcdClient, EtcdStatus } from '../../client/etcd.js'
import type { CallOptions } from '../../client/http.js'
import { toYaml } from '../../config/to-yaml.js'
import { saveAndDescribe } from '../../etcd/snapshot.js'
import { isTooLargeToHash, readWholeStore } from '../../etcd/whole-store.js'
import { encryptionName, readEncryption, sharedText } from '../../features/encryption/render.js'
import type { Fleet } from '../../machine/fleet.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { packageVersion } from '../../package.js'
import { exportCAs } from '../../pki/authorities.js'
import { exportLeaves } from '../../pki/share-leaves.js'
import { flagFiles } from '../../render/backup.js'
import { caDigest } from '../../render/identity.js'
import type { Session } from '../access/session.js'
import { describeChange, newestVersion, readApplied, readIntended } from '../state/applied.js'
import { type StateDir, stateRoot } from '../state/state.js'
import { readObservedFiles } from './observed-files.js'

export interface BackupMade {
  name: string
  place: string
  bytes: number
  manifest: Manifest
  ms: number
  /** Path of the key of this computer, if only this key can decrypt the backup. */
  keyFile?: string
}

/**
 * Saves the cluster of a session to the directory `to`. Without `name`, the file has the usual name
 * of a backup.
 */
export const saveBackup = async (
  session: Session,
  to: string,
  keys: BackupKeys,
  name?: string,
): Promise<BackupMade> => {
  const startedMs = performance.now()
  const { encrypter, keyFile } = await encrypterFor(keys, stateRoot())
  const place = openPlace(to)
  await place.prepare()

  const snapshotPath = besideOf(join(session.state.dir, 'backup'))
  await removeAbandoned(join(session.state.dir, 'backup'))
  try {
    const { manifest, texts } = await (session.cluster.observed ? collectObserved : collect)(
      session,
      snapshotPath,
    )
    const file = name ?? backupName(manifest)
    const bytes = await place.write(
      file,
      stoppable(await pack(manifest, texts, snapshotPath, encrypter), session.ctx.signal),
    )

    return {
      name: file,
      place: place.name,
      bytes,
      manifest,
      ms: performance.now() - startedMs,
      ...(keyFile ? { keyFile } : {}),
    }
  } finally {
    await rm(snapshotPath, { force: true })
  }
}

/** Where `backupBeforeChange` saves the backup with this name. */
export const backupPathBefore = ({ dir }: StateDir, name: string): string =>
  join(dir, 'snapshots', `${name}${backupEnding}`)

/**
 * Saves a backup in the state directory, under a name such as `before-v1.37.3`, and returns its
 * path. It replaces one with the same name. The key of this computer opens it, and so do the keys
 * of scheduled backups.
 */
export const backupBeforeChange = async (session: Session, name: string): Promise<string> => {
  const path = backupPathBefore(session.state, name)
  const recipients = [
    (await ownKey(stateRoot())).recipient,
    ...(session.cluster.backup?.recipients ?? []),
  ]

  await saveBackup(session, dirname(path), { recipients }, basename(path))
  return path
}

/** What a test restore compares its data with. */
const describeStore = async (client: EtcdClient, status: EtcdStatus, signal: AbortSignal) => {
  const { revision, version } = status
  const hashOf = async (options: CallOptions) =>
    isTooLargeToHash(status) ? { hash: '', compactRevision: 0 } : client.hashKv(revision, options)

  const objects = { prefix: true, countOnly: true, serializable: true, revision }
  const [{ count }, { hash, compactRevision }] = await readWholeStore(
    client,
    (options) =>
      Promise.all([client.range('/registry/', { ...objects, ...options }), hashOf(options)]),
    { signal, silentMs: 30_000 },
  )

  return { version, etcd: { revision, hash, compactRevision, objects: count } }
}

interface Collected {
  manifest: Manifest
  texts: Contents
}

const takeSnapshot = (ctx: Session['ctx'], path: string) => {
  const onProgress = (done: number, total: number): void =>
    ctx.emit({ type: 'step.progress', step: 'backup', done, total, unit: 'bytes' })
  return saveAndDescribe(ctx, path, { onProgress, durable: false }, describeStore)
}

const manifestOf = (
  head: Pick<Manifest, 'cluster' | 'authority' | 'at' | 'place' | 'observed'>,
  kubernetes: string,
  { saved, description }: Awaited<ReturnType<typeof takeSnapshot>>,
  texts: Contents,
): Manifest => {
  const digests = Object.entries(texts).map(([name, text]) => [
    name,
    { bytes: Buffer.byteLength(text), sha256: sha256(text) },
  ])

  return {
    v: 1,
    ...head,
    versions: { quorate: packageVersion, kubernetes, etcd: description.version },
    etcd: { ...description.etcd, machine: saved.machine },
    files: {
      ...Object.fromEntries(digests),
      [snapshotName]: { bytes: saved.bytes, sha256: saved.fileSha256 },
    },
  }
}

/**
 * This computer has neither a cluster file nor the keys of an observed cluster, so its machines
 * supply them.
 */
const collectObserved = async (session: Session, snapshotPath: string): Promise<Collected> => {
  const { cluster, ctx, state, credentials } = session
  if (!credentials || ctx.etcd.length === 0) {
    throw problemError('etcd-is-external', { cluster: cluster.name })
  }

  const at = new Date().toISOString()
  const snapshot = await takeSnapshot(ctx, snapshotPath)

  // After the snapshot, so that they include a key of Secrets that was added meanwhile.
  const texts = await readObservedFiles(session)
  const kubernetes = await (await ctx.api(2000))?.version().catch(fallBackTo(undefined))
  const head = {
    cluster: cluster.name,
    authority: caDigest(credentials.api.ca),
    at,
    place: state.place,
    observed: true as const,
  }

  return {
    manifest: manifestOf(head, kubernetes ?? cluster.kubernetesVersion, snapshot, texts),
    texts,
  }
}

const collect = async (
  { cluster, ctx, state }: Session,
  snapshotPath: string,
): Promise<Collected> => {
  const { emit } = ctx
  const begun = await readIntended(state)

  // Users may depend on a cluster whose first build was not completed.
  const applied = (await readApplied(state)) ?? begun
  if (!applied || ctx.etcd.length === 0) {
    throw problemError('cluster-not-built', { cluster: cluster.name })
  }

  if (begun && begun !== applied) {
    const text = `${describeChange(begun)} was not completed, so the backup has the cluster file from before it. Complete the change, then create another backup`
    emit({ type: 'note', level: 'warning', text })
  }

  const at = new Date().toISOString()
  const secretKeys = sharedText(await readEncryption(state.pki))
  const snapshot = await takeSnapshot(ctx, snapshotPath)
  if (secretKeys !== sharedText(await readEncryption(state.pki))) {
    throw problemError('keys-changed-during-backup')
  }

  const [cas, leaves, flags] = await Promise.all([
    exportCAs(state.pki),
    exportLeaves(state.pki),
    readFlagFiles(ctx.fleet, applied.cluster, begun?.cluster),
  ])

  const texts: Record<string, string> = {
    [clusterFileName]: toYaml(applied.cluster),
    [appliedName]: JSON.stringify(applied),
    ...(begun ? { [intendedName]: JSON.stringify(begun) } : {}),
    [leavesName]: leaves,
    ...Object.fromEntries(Object.entries(cas).map(([name, text]) => [casDir + name, text])),
    ...(secretKeys ? { [encryptionName]: secretKeys } : {}),
    ...flags,
  }

  const head = {
    cluster: cluster.name,
    authority: caDigest(cas['ca.crt'] ?? ''),
    at,
    place: state.place,
  }

  const manifest = manifestOf(head, newestVersion(applied, begun), snapshot, texts)
  return { manifest, texts }
}

/**
 * Files of the control planes that flags of the API server name, from the first one that responds.
 * Some API servers may already use those of a change that has begun, for example to encrypt
 * Secrets. Throws backup-file-missing.
 */
export const readFlagFiles = async (
  fleet: Fleet,
  applied: Cluster,
  begun = applied,
): Promise<Record<string, string>> => {
  const [last, next] = [flagFiles(applied), flagFiles(begun)]
  const flags = Object.keys({ ...last, ...next })
  if (flags.length === 0) return {}

  const asked = controlPlanes(applied).map(async ({ name }) => {
    const read = async (path: string | undefined): Promise<string | undefined> =>
      path ? fleet.machine(name).read(path) : undefined

    return {
      name,
      texts: await Promise.all(
        flags.map(async (flag) => ({
          flag,
          text: (await read(next[flag])) ?? (await read(last[flag])),
        })),
      ),
    }
  })

  const { name: machine, texts } = await Promise.any(asked)
  return Object.fromEntries(
    texts.flatMap(({ flag, text }) => {
      const path = last[flag]
      if (text === undefined && path) {
        throw problemError('backup-file-missing', { path, flag }, { machine })
      }
      return text === undefined ? [] : [[flagsDir + flag, text]]
    }),
  )
}
