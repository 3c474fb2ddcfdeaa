// Locates quorate's local state: keys, records, locks and journals. A cluster's state is separate
// for each provider (`ProviderName`): `lab` for containers on this computer, `hosts` for existing hosts.

import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { labPaths } from '../../lab/paths.js'
import { problemError } from '../../model/problem.js'
import {
  buildDrillsPath,
  buildJournalPath,
  buildStatePaths,
  type ProviderName,
  type StateDir,
} from './layout.js'
import { migrateState } from './migrations/directory.js'

export type { ProviderName, StateDir }

const systemRoot = '/var/lib/quorate'
const migratedRoots = new Set<string>()

/**
 * The state directory with clusters, labs and keys on this computer, mode 0700: $QUORATE_STATE;
 * otherwise /var/lib/quorate for root, and a private directory for other users (XDG Base Directory
 * Specification). The first call converts what earlier versions wrote, so no other code sees their
 * layout. Throws the problems of `migrateState`.
 */
export const getStateRoot = (): string => {
  const isPrivate = !process.env.QUORATE_STATE && process.getuid?.() !== 0
  const root = isPrivate
    ? join(process.env.XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'quorate')
    : process.env.QUORATE_STATE || systemRoot

  if (!migratedRoots.has(root)) migrateState(root, isPrivate ? systemRoot : undefined)
  migratedRoots.add(root)

  return root
}

/** The state of one cluster on this computer. */
export const getStateDir = (
  cluster: string,
  providerName: ProviderName,
  root: string = getStateRoot(),
): StateDir => buildStatePaths(root, cluster, providerName)

/**
 * The lock is outside the cluster directory, because a lab's directory is removed while its lock is
 * held.
 */
export const getLockPath = (
  cluster: string,
  providerName: ProviderName,
  root: string = getStateRoot(),
): string => join(root, 'locks', `${providerName}-${cluster}`)

/** The journal of all runs for a cluster. It also contains the removal of a lab. */
export const getJournalPath = (
  cluster: string,
  providerName: ProviderName,
  root: string = getStateRoot(),
): string => buildJournalPath(root, cluster, providerName)

/** Results of drills. They are kept when the lab is removed. */
export const getDrillsDir = (
  cluster: string,
  providerName: ProviderName,
  root: string = getStateRoot(),
): string => buildDrillsPath(root, cluster, providerName)

/** The records of the machines that a drill has turned off with the operator's switch. */
export const getPoweredOffDir = (cluster: string): string =>
  join(getStateRoot(), 'powered-off', cluster)

const clusterExists = (cluster: string, providerName: ProviderName): boolean =>
  existsSync(
    providerName === 'lab'
      ? labPaths(getStateRoot(), cluster).dir
      : getStateDir(cluster, providerName).dir,
  )

/**
 * After a rehearsal in a lab, the same file or name can mean the lab or the hosts. $QUORATE_PLACE
 * selects one for all commands.
 */
export const getProviderFromEnv = (): ProviderName | undefined => {
  const choice = process.env.QUORATE_PLACE
  if (!choice) return undefined
  if (choice === 'lab' || choice === 'hosts') return choice

  throw problemError('invalid-usage', {
    command: 'COMMAND',
    what: `QUORATE_PLACE cannot be "${choice}"`,
    remedy: 'use lab or hosts',
  })
}

/**
 * Finds the provider of the cluster with this name. Undefined if it was not created from this
 * computer. Throws cluster-in-two-places if it exists in a lab and on hosts, and the user did not
 * choose one with $QUORATE_PLACE.
 */
export const findProviderName = (cluster: string): ProviderName | undefined => {
  const choice = getProviderFromEnv()
  if (choice) return choice

  const matches = (['hosts', 'lab'] as const).filter((providerName) =>
    clusterExists(cluster, providerName),
  )
  if (matches.length > 1) throw problemError('cluster-in-two-places', { cluster })

  return matches[0]
}
