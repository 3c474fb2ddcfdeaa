import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { labPaths } from '../../lab/paths.js'
import { problemError } from '../../model/problem.js'
import { drillsIn, journalIn, type Place, type StateDir, stateIn } from './layout.js'
import { migrateState } from './migrations/directory.js'

export type { Place, StateDir }

const systemRoot = '/var/lib/quorate'
const migratedRoots = new Set<string>()

/**
 * The state directory with clusters, labs and keys on this computer, mode 0700: $QUORATE_STATE;
 * otherwise /var/lib/quorate for root, and a private directory for other users (XDG Base Directory
 * Specification). The first call converts what earlier versions wrote, so no other code sees their
 * layout. Throws the problems of `migrateState`.
 */
export const stateRoot = (): string => {
  const isPrivate = !process.env.QUORATE_STATE && process.getuid?.() !== 0
  const root = isPrivate
    ? join(process.env.XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'quorate')
    : process.env.QUORATE_STATE || systemRoot

  if (!migratedRoots.has(root)) migrateState(root, isPrivate ? systemRoot : undefined)
  migratedRoots.add(root)

  return root
}

/** The state of one cluster on this computer. */
export const stateOf = (
  cluster: string,
  providerName: Place,
  root: string = stateRoot(),
): StateDir => stateIn(root, cluster, providerName)

/**
 * The lock is outside the cluster directory, because a lab's directory is removed while its lock is
 * held.
 */
export const lockOf = (cluster: string, providerName: Place, root: string = stateRoot()): string =>
  join(root, 'locks', `${providerName}-${cluster}`)

/** The journal of all runs for a cluster. It also contains the removal of a lab. */
export const journalOf = (
  cluster: string,
  providerName: Place,
  root: string = stateRoot(),
): string => journalIn(root, cluster, providerName)

/** Results of drills. They are kept when the lab is removed. */
export const drillsOf = (
  cluster: string,
  providerName: Place,
  root: string = stateRoot(),
): string => drillsIn(root, cluster, providerName)

const clusterExists = (cluster: string, providerName: Place): boolean =>
  existsSync(
    providerName === 'lab'
      ? labPaths(stateRoot(), cluster).dir
      : stateOf(cluster, providerName).dir,
  )

/**
 * After a rehearsal in a lab, the same file or name can mean the lab or the hosts. $QUORATE_PLACE
 * selects one for all commands.
 */
const getProviderFromEnv = (): Place | undefined => {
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
export const placeOfName = (cluster: string): Place | undefined => {
  const choice = getProviderFromEnv()
  if (choice) return choice

  const matches = (['hosts', 'lab'] as const).filter((providerName) =>
    clusterExists(cluster, providerName),
  )
  if (matches.length > 1) throw problemError('cluster-in-two-places', { cluster })

  return matches[0]
}
