// Finds backups: in a directory, or by the name of a cluster wherever its control planes keep them.

import { existsSync } from 'node:fs'
import type { Decrypter } from 'age-encryption'
import { type BackupKeys, createDecrypter } from '../../backup/keys.js'
import { type BackupLocation, openBackupLocation, splitBackupPath } from '../../backup/location.js'
import { openMachineLocation } from '../../backup/machine-location.js'
import { backupName, parseBackupName, parseVerificationMarkerName } from '../../backup/manifest.js'
import { describeError } from '../../base/describe-error.js'
import { defaults } from '../../config/defaults.js'
import { controlPlanes } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { problemError } from '../../model/problem.js'
import { listBackupKeys } from '../../pki/backup-key.js'
import { readCertificate } from '../../pki/cas.js'
import { caDigest } from '../../render/identity.js'
import type { Target } from '../access/cluster-target.js'
import { findTargetToBackUp, isPath } from '../access/find-target.js'
import { getStateDir, getStateRoot, type StateDir } from '../state/state.js'

export interface BackupRow {
  name: string
  cluster: string
  at: string
  bytes: number
  /** When it was last restored as a test, ISO 8601. */
  provenAt?: string
  /** If the backups of a cluster are listed: where it is, as `MACHINE:DIR` or a bucket. */
  place?: string
}

const newestFirst = (a: BackupRow, b: BackupRow): number =>
  b.at.localeCompare(a.at) || a.name.localeCompare(b.name)

/** Newest first. Needs no key, because it reads only their names. Warns of empty files. */
export const listLocation = async (
  location: BackupLocation,
  emit: Emit = () => {},
): Promise<BackupRow[]> => {
  const files = await location.list()
  const restoreTests = files.flatMap(({ name }) => parseVerificationMarkerName(name) ?? [])
  const testTimes = new Map(restoreTests.map(({ backup, at }) => [backup, at]))

  const rows: BackupRow[] = []
  for (const { name, bytes } of files) {
    const nameParts = parseBackupName(name)
    if (!nameParts) continue

    if (bytes === 0) {
      emit({
        type: 'note',
        level: 'warning',
        text: `${name} in ${location.name} is empty, so it is no backup`,
      })
      continue
    }

    const provenAt = testTimes.get(name)
    rows.push({ name, bytes, ...nameParts, ...(provenAt ? { provenAt } : {}) })
  }

  return rows.sort(newestFirst)
}

type ClusterAccess = Pick<Target, 'cluster' | 'fleet'>

/** The default directory may still have backups from before the owner chose another one, or none. */
const openClusterLocations = ({ cluster, fleet }: ClusterAccess): BackupLocation[] => {
  const folder = cluster.backup ? cluster.backup.folder : defaults.backupFolder

  return [...new Set([folder, defaults.backupFolder])].flatMap((directory) =>
    directory.startsWith('s3://')
      ? [openBackupLocation(directory)]
      : controlPlanes(cluster).map(({ name }) =>
          openMachineLocation(fleet.machine(name), directory),
        ),
  )
}

/**
 * Lists the backups that a cluster's control planes can read, newest first, each once. Needs neither
 * the API nor etcd. Warns of each place that cannot be read, and throws if none can.
 */
export const listClusterBackups = async (
  target: ClusterAccess,
  emit: Emit,
): Promise<{ row: BackupRow; location: BackupLocation }[]> => {
  const locations = openClusterLocations(target)
  const listings = await Promise.allSettled(
    locations.map(async (location) =>
      (await listLocation(location, emit))
        .filter(({ cluster }) => cluster === target.cluster.name)
        .map((row) => ({ row: { ...row, place: location.name }, location })),
    ),
  )

  const hasResult = listings.some(({ status }) => status === 'fulfilled')
  for (const [i, listing] of listings.entries()) {
    if (listing.status === 'fulfilled') continue
    if (!hasResult) throw listing.reason

    const text = `cannot look for backups in ${locations[i]?.name}: ${describeError(listing.reason)}`
    emit({ type: 'note', level: 'warning', text })
  }

  return listings
    .flatMap((listing) => (listing.status === 'fulfilled' ? listing.value : []))
    .sort((a, b) => newestFirst(a.row, b.row))
    .filter(({ row }, i, all) => row.name !== all[i - 1]?.row.name)
}

/** The states of a name: a lab and a cluster on hosts can share it. */
const listStates = (cluster: string): StateDir[] =>
  (['hosts', 'lab'] as const).map((providerName) => getStateDir(cluster, providerName))

const clusterNamePattern = /^(?:lab\/)?([a-z0-9-]+)$/

/** Whether this computer knows a cluster with this name, such as `prod` or `lab/prod`. */
export const isKnownCluster = (argument: string): boolean => {
  const [, name] = clusterNamePattern.exec(argument) ?? []
  return name !== undefined && listStates(name).some(({ dir }) => existsSync(dir))
}

/** Runs `work` with SSH access to the machines of a cluster, given by its name or its file. */
export const withCluster = async <T>(
  fileOrName: string,
  emit: Emit,
  work: (target: Target) => Promise<T>,
): Promise<T> => {
  const target = await findTargetToBackUp(fileOrName, emit)
  try {
    return await work(target)
  } finally {
    await target.fleet.close()
  }
}

/** How far the clock of a control plane may be ahead. The check backup/recent allows the same. */
const maxClockSkewMs = 600_000

/**
 * Chooses the latest of backups that are sorted newest first. Two kinds count only if there is no
 * other: one with a time in the future, and one of another CA, which may be another cluster's.
 */
export const chooseLatest = <T extends { row: BackupRow }>(
  backups: readonly T[],
  authority: string,
  nowMs = Date.now(),
): T | undefined => {
  const past = backups.filter(({ row }) => Date.parse(row.at) <= nowMs + maxClockSkewMs)
  const own = past.filter(({ row }) => row.name === backupName({ ...row, authority }))
  return own[0] ?? past[0] ?? backups[0]
}

export interface FoundBackup {
  location: BackupLocation
  name: string
  /** An argument that selects this backup again, also when there is a later one. */
  from: string
}

/**
 * Runs `work` with the backup that an argument selects: a path or URL; or, if there is no such file,
 * the name of a cluster for its latest backup, or the name of one of its backups. Throws
 * backup-not-found.
 */
export const withBackup = async <T>(
  argument: string,
  emit: Emit,
  work: (backup: FoundBackup) => Promise<T>,
): Promise<T> => {
  const owner = parseBackupName(argument)?.cluster
  const cluster = owner ?? argument
  if (!clusterNamePattern.test(cluster) || isPath(argument)) {
    const { place: location, name } = splitBackupPath(argument)
    return work({ location, name, from: argument })
  }

  if (!isKnownCluster(cluster)) {
    const reason = `this computer knows no cluster ${cluster}`
    throw problemError('backup-not-found', { name: argument, reason })
  }

  return withCluster(cluster, emit, async (target) => {
    const backups = await listClusterBackups(target, emit)
    const match = owner
      ? backups.find(({ row }) => row.name === argument)
      : chooseLatest(backups, caDigest((await readCertificate(target.state.pki)) ?? ''))
    if (!match) {
      const reason = `no control plane that responds has ${owner ? 'it' : 'a backup'}`
      throw problemError('backup-not-found', { name: argument, reason })
    }

    const { row, location } = match
    return work({ location, name: row.name, from: row.name })
  })
}

/** Opens a backup with the given keys, or else with those that this computer has. */
export const createBackupDecrypter = async (name: string, keys: BackupKeys): Promise<Decrypter> => {
  const owner = parseBackupName(name)?.cluster
  const states = owner ? listStates(owner) : []
  const clusterKeys = await Promise.all(states.map(({ pki }) => listBackupKeys(pki)))

  return createDecrypter(keys, getStateRoot(), clusterKeys.flat())
}
