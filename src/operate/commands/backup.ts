// The commands that create, list and verify backups.

import { type BackupKeys, createDecrypter } from '../../backup/keys.js'
import { openBackupLocation, splitBackupPath } from '../../backup/location.js'
import {
  type Manifest,
  parseBackupName,
  parseVerificationMarkerName,
} from '../../backup/manifest.js'
import { detectRawSnapshot } from '../../backup/raw-snapshot.js'
import { unpackBackup } from '../../backup/unpack.js'
import { problemError } from '../../model/problem.js'
import type { Target } from '../access/cluster-target.js'
import { findTargetToBackUp, withSession } from '../access/find-target.js'
import { readMachineOwner, requireOwnership } from '../access/ownership.js'
import { type SavedBackup, saveBackup } from '../backup/save-backup.js'
import type { CommandOptions } from '../options.js'
import { listCoordinationHosts } from '../state/applied.js'
import { getStateRoot } from '../state/state.js'

export interface BackupRequest extends CommandOptions, BackupKeys {
  /** Directory, or `user@host:directory`. */
  to: string
}

export type { SavedBackup as BackupMade }

/**
 * Saves everything that is needed to create the cluster again in one encrypted file: the etcd data,
 * read from a follower, the certificate authorities, the certificates and keys of all machines, and
 * the cluster file. Volumes are not included.
 */
export const createBackup = async (
  file: string | undefined,
  request: BackupRequest,
): Promise<SavedBackup> => {
  const target = await findTargetToBackUp(file, request.emit)
  if (target.cluster.etcd.external && !target.cluster.observed) {
    throw problemError('etcd-is-external', { cluster: target.cluster.name })
  }

  return withSession(target, request, async (session) => {
    if (!target.provider.isLocal && !target.cluster.observed) await requireCurrentState(target)
    return saveBackup(session, request.to, request)
  })
}

/**
 * A backup contains the local cluster file and keys, so they must match the running cluster. Throws
 * cluster-changed-elsewhere if another operator has changed it, and the connection errors if no
 * control plane responds.
 */
const requireCurrentState = async (target: Target): Promise<void> => {
  await Promise.any(
    listCoordinationHosts(target.cluster).map(({ name }) =>
      readMachineOwner(target.fleet.machine(name)),
    ),
  )
  await requireOwnership(target)
}

export interface BackupRow {
  name: string
  cluster: string
  at: string
  bytes: number
  /** When it was last restored as a test, ISO 8601. */
  provenAt?: string
}

/**
 * Lists the backups in a directory, newest first. Needs no key, because it reads only their names.
 */
export const listBackups = async (from: string): Promise<BackupRow[]> => {
  const files = await openBackupLocation(from).list()
  const restoreTests = files.flatMap(({ name }) => parseVerificationMarkerName(name) ?? [])
  const testTimes = new Map(restoreTests.map(({ backup, at }) => [backup, at]))

  const rows: BackupRow[] = []
  for (const { name, bytes } of files) {
    const nameParts = parseBackupName(name)
    if (!nameParts) continue

    const provenAt = testTimes.get(name)
    rows.push({ name, bytes, ...nameParts, ...(provenAt ? { provenAt } : {}) })
  }

  return rows.sort((a, b) => b.at.localeCompare(a.at) || a.name.localeCompare(b.name))
}

/** Reads a complete backup and verifies the digest of every file. */
export const verifyBackup = async (backup: string, keys: BackupKeys): Promise<Manifest> => {
  const { place: location, name } = splitBackupPath(backup)
  const { isRaw, content } = await detectRawSnapshot(location.read(name))
  try {
    if (isRaw) throw problemError('snapshot-is-no-backup', { name: backup })

    const decrypter = await createDecrypter(keys, getStateRoot())
    const { manifest } = await unpackBackup(content, decrypter, { name })
    return manifest
  } finally {
    await content.return(undefined)
  }
}
