import { type BackupKeys, decrypterFor } from '../../backup/keys.js'
import { type Manifest, parseBackupName, parseProofName } from '../../backup/manifest.js'
import { openPlace, splitBackup } from '../../backup/place.js'
import { recognise } from '../../backup/raw-snapshot.js'
import { unpack } from '../../backup/unpack.js'
import { problemError } from '../../model/problem.js'
import { ownerOf, requireOwnership } from '../access/ownership.js'
import type { Target } from '../access/place.js'
import { findBackedUp, withSession } from '../access/target.js'
import { type BackupMade, saveBackup } from '../backup/save-backup.js'
import type { CommandOptions } from '../options.js'
import { meetingHosts } from '../state/applied.js'
import { stateRoot } from '../state/state.js'

export interface BackupRequest extends CommandOptions, BackupKeys {
  /** Directory, or `user@host:directory`. */
  to: string
}

export type { BackupMade }

/**
 * Saves everything that is needed to create the cluster again in one encrypted file: the etcd data,
 * read from a follower, the certificate authorities, the certificates and keys of all machines, and
 * the cluster file. Volumes are not included.
 */
export const createBackup = async (
  file: string | undefined,
  request: BackupRequest,
): Promise<BackupMade> => {
  const target = await findBackedUp(file, request.emit)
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
    meetingHosts(target.cluster).map(({ name }) => ownerOf(target.fleet.machine(name))),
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
  const files = await openPlace(from).list()
  const restoreTests = files.flatMap(({ name }) => parseProofName(name) ?? [])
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
  const { place, name } = splitBackup(backup)
  const { isRaw, content } = await recognise(place.read(name))
  try {
    if (isRaw) throw problemError('snapshot-is-no-backup', { name: backup })

    const decrypter = await decrypterFor(keys, stateRoot())
    const { manifest } = await unpack(content, decrypter, { name })
    return manifest
  } finally {
    await content.return(undefined)
  }
}
