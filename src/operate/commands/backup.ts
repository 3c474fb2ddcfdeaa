// The commands that create, list and verify backups.

import { existsSync } from 'node:fs'
import type { BackupKeys } from '../../backup/keys.js'
import { openBackupLocation } from '../../backup/location.js'
import type { Manifest } from '../../backup/manifest.js'
import { detectRawSnapshot } from '../../backup/raw-snapshot.js'
import { unpackBackup } from '../../backup/unpack.js'
import type { Emit } from '../../model/event.js'
import { problemError } from '../../model/problem.js'
import type { Target } from '../access/cluster-target.js'
import { findTargetToBackUp, isPath, withSession } from '../access/find-target.js'
import { readMachineOwner, requireOwnership } from '../access/ownership.js'
import {
  type BackupRow,
  createBackupDecrypter,
  isKnownCluster,
  listClusterBackups,
  listLocation,
  withBackup,
  withCluster,
} from '../backup/find-backups.js'
import { type SavedBackup, saveBackup } from '../backup/save-backup.js'
import type { CommandOptions } from '../options.js'
import { listCoordinationHosts } from '../state/applied.js'

export interface BackupRequest extends CommandOptions, BackupKeys {
  /** Directory, or `user@host:directory`. */
  to: string
}

export type { BackupRow, SavedBackup as BackupMade }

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

/**
 * Lists backups, newest first. `from` is a directory, or the file or name of a cluster. If a
 * directory is named after a cluster, it counts only if it has backups.
 */
export const listBackups = async (from: string, emit: Emit = () => {}): Promise<BackupRow[]> => {
  const isFile = existsSync(from) && isPath(from)
  const isCluster = isFile || isKnownCluster(from)
  const isDirectory = !isCluster || (existsSync(from) && !isFile)

  const rows = isDirectory ? await listLocation(openBackupLocation(from), emit) : []
  if (rows.length > 0 || !isCluster) return rows

  const backups = await withCluster(from, emit, (target) => listClusterBackups(target, emit))
  return backups.map(({ row }) => row)
}

/** Reads a complete backup and verifies the digest of every file. */
export const verifyBackup = (
  backup: string,
  keys: BackupKeys,
  emit: Emit = () => {},
): Promise<Manifest> =>
  withBackup(backup, emit, async ({ location, name }) => {
    const { isRaw, content } = await detectRawSnapshot(location.read(name))
    try {
      if (isRaw) throw problemError('snapshot-is-no-backup', { name: backup })

      const decrypter = await createBackupDecrypter(name, keys)
      const { manifest } = await unpackBackup(content, decrypter, { name })
      return manifest
    } finally {
      await content.return(undefined)
    }
  })
