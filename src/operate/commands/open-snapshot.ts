// Lets `restore` accept a raw etcd snapshot. Unlike a backup, it contains no keys or cluster spec,
// so these are taken from the local state.

import { stat } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'
import { appliedName, casDir, snapshotName } from '../../backup/manifest.js'
import { copyRawSnapshot, inspectSnapshot } from '../../backup/raw-snapshot.js'
import type { LocalSnapshot } from '../../backup/scratch-etcd.js'
import type { UnpackedBackup } from '../../backup/unpack.js'
import { discardError } from '../../base/trace.js'
import { listKnownKeys } from '../../features/encryption/pki.js'
import {
  encryptionKeysFileName,
  identityProvider,
  readEncryption,
  serializeSharedKeys,
  unencrypted,
} from '../../features/encryption/render.js'
import type { WithScratchRunner } from '../../machine/scratch-runner.js'
import { problem, problemError } from '../../model/problem.js'
import { packageVersion } from '../../package.js'
import { casExist, crossSignedName, exportCAs } from '../../pki/cas.js'
import { isSuccessor } from '../../pki/rotation.js'
import { caDigest } from '../../render/identity.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findTarget } from '../access/find-target.js'
import type { ApplyOptions, CommandOptions } from '../options.js'
import { createBundles } from '../reconcile/install/bundles-by-architecture.js'
import { readApplied, readIntended } from '../state/applied.js'
import { formatChange } from '../state/change-record.js'
import { getStateDir } from '../state/state.js'

export type SnapshotOptions = CommandOptions & Partial<Pick<ApplyOptions, 'source'>>

/** Pairs a local snapshot with a way to open it in the etcd version that the cluster will run. */
export const toLocalSnapshot = (
  { name, snapshotPath }: { name: string; snapshotPath: string },
  target: Target,
  { emit, signal, source = 'auto' }: SnapshotOptions,
): LocalSnapshot => {
  const withScratchRunner: WithScratchRunner = async (work) => {
    // Uses separate connections, because the command may not have opened its session yet.
    const scratchTarget = target.provider.isLocal
      ? target
      : createTarget(target.cluster, target.state.providerName)
    try {
      const runInScratchDir = await createBundles(scratchTarget, {
        emit,
        signal,
        source,
      }).getRunner()
      return await runInScratchDir(work)
    } finally {
      if (scratchTarget !== target) await scratchTarget.fleet.close()
    }
  }

  return { name, path: snapshotPath, withScratchRunner, signal }
}

/**
 * Finds the cluster for a raw snapshot: from the cluster file, or else from the state directory
 * that contains the snapshot. Throws snapshot-needs-cluster.
 */
export const findSnapshotTarget = async (
  from: string,
  file: string | undefined,
  emit: CommandOptions['emit'],
): Promise<Target> => {
  if (file !== undefined) return findTarget(file, emit)

  // The state directory is clusters/NAME for hosts, and labs/NAME/cluster for a lab.
  const stateDir = dirname(dirname(resolve(from)))
  const candidates = [
    [basename(stateDir), 'hosts'],
    [basename(dirname(stateDir)), 'lab'],
  ] as const

  for (const [name, providerName] of candidates) {
    const isValidName = /^[a-z0-9-]+$/.test(name)
    if (isValidName && resolve(getStateDir(name, providerName).dir) === stateDir) {
      return findTarget(name, emit, providerName)
    }
  }

  throw problemError('snapshot-needs-cluster', { name: from })
}

/**
 * Builds the backup entry with the keys that encrypt the snapshot's Secrets. Throws
 * snapshot-key-unknown.
 */
const exportEncryptionKeys = async (
  keyNames: string[],
  pkiDir: string,
  name: string,
): Promise<Record<string, string>> => {
  const encryption = (await readEncryption(pkiDir)) ?? unencrypted
  const keys = listKnownKeys(encryption).filter((key) => keyNames.includes(key.name))

  const unknownKey = keyNames.find(
    (keyName) => keyName !== identityProvider && !keys.some((key) => key.name === keyName),
  )
  if (unknownKey) throw problemError('snapshot-key-unknown', { name, key: unknownKey })

  const text = serializeSharedKeys({ serial: 0, forms: keyNames, keys })
  return text ? { [encryptionKeysFileName]: text } : {}
}

/** ISO 8601. Falls back to the Unix epoch. */
const readModificationTime = async (path: string): Promise<string> => {
  const stats = await stat(path).catch(discardError)
  return (stats ? stats.mtime : new Date(0)).toISOString()
}

/**
 * Copies a raw etcd snapshot and adds the local keys, so that it can be restored like a backup.
 * Throws snapshot-needs-keys, snapshot-of-another-cluster, snapshot-unreadable and backup-damaged.
 */
export const unpackSnapshot = async (
  content: AsyncIterable<Uint8Array>,
  file: { from: string; name: string; snapshotPath: string },
  target: Target,
  options: SnapshotOptions,
): Promise<UnpackedBackup> => {
  const { name } = file
  const { cluster, state } = target
  const applied = (await readApplied(state)) ?? (await readIntended(state))
  if (!applied || !(await casExist(state.pki))) {
    throw problemError('snapshot-needs-keys', { name, cluster: cluster.name })
  }

  const caFiles = await exportCAs(state.pki)
  const localCa = caFiles['ca.crt'] ?? ''
  const snapshotFile = await copyRawSnapshot(content, name, file.snapshotPath)
  const {
    revision,
    objects,
    etcd,
    at,
    kubernetes,
    authority: snapshotCa,
    forms: keyNames,
  } = await inspectSnapshot(toLocalSnapshot(file, target, options))
  const problemData = { name, cluster: cluster.name }

  if (snapshotCa === undefined) {
    options.emit({
      type: 'warned',
      problem: problem('snapshot-not-identified', problemData, { severity: 'warning' }),
    })
  } else if (!isSuccessor(localCa, caFiles[crossSignedName] ?? '', snapshotCa)) {
    throw problemError('snapshot-of-another-cluster', problemData)
  }

  return {
    manifest: {
      v: 1,
      cluster: cluster.name,
      authority: caDigest(localCa),
      at: at ?? (await readModificationTime(file.from)),
      place: state.providerName,
      versions: {
        quorate: packageVersion,
        kubernetes: kubernetes ?? applied.cluster.kubernetesVersion,
        etcd,
      },
      etcd: { revision, objects, hash: '', compactRevision: 0, machine: '' },
      files: { [snapshotName]: snapshotFile },
    },
    texts: {
      [appliedName]: formatChange(applied),
      ...(await exportEncryptionKeys(keyNames, state.pki, name)),
      ...Object.fromEntries(Object.entries(caFiles).map(([path, text]) => [casDir + path, text])),
    },
  }
}
