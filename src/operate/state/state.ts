import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { labPaths } from '../../lab/paths.js'
import { problemError } from '../../model/problem.js'
import { drillsIn, journalIn, type Place, type StateDir, stateIn } from './layout.js'
import { migrateState } from './migrations/directory.js'

export type { Place, StateDir }

const systemRoot = '/var/lib/quorate'
const migrated = new Set<string>()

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
  if (!migrated.has(root)) migrateState(root, isPrivate ? systemRoot : undefined)
  migrated.add(root)

  return root
}

/** The state of one cluster on this computer. */
export const stateOf = (cluster: string, place: Place, root: string = stateRoot()): StateDir =>
  stateIn(root, cluster, place)

/** Not in the directory of the cluster, because that of a lab is removed while its lock is held. */
export const lockOf = (cluster: string, place: Place, root: string = stateRoot()): string =>
  join(root, 'locks', `${place}-${cluster}`)

/** The journal of all runs for a cluster. It also contains the removal of a lab. */
export const journalOf = (cluster: string, place: Place, root: string = stateRoot()): string =>
  journalIn(root, cluster, place)

/** Results of drills. They are kept when the lab is removed. */
export const drillsOf = (cluster: string, place: Place, root: string = stateRoot()): string =>
  drillsIn(root, cluster, place)

const exists = (cluster: string, place: Place): boolean =>
  existsSync(place === 'lab' ? labPaths(stateRoot(), cluster).dir : stateOf(cluster, place).dir)

/**
 * The user's choice for all commands: after a rehearsal in a lab, the same file or name can mean
 * the lab or the hosts.
 */
const chosenPlace = (): Place | undefined => {
  const chosen = process.env.QUORATE_PLACE
  if (!chosen) return undefined
  if (chosen === 'lab' || chosen === 'hosts') return chosen

  throw problemError('invalid-usage', {
    command: 'COMMAND',
    what: `QUORATE_PLACE cannot be "${chosen}"`,
    remedy: 'use lab or hosts',
  })
}

/**
 * Finds a cluster by name. Undefined if it was not created from this computer. Throws
 * cluster-in-two-places if it exists in a lab and on hosts, and the user did not choose one with
 * $QUORATE_PLACE.
 */
export const placeOfName = (cluster: string): Place | undefined => {
  const chosen = chosenPlace()
  if (chosen) return chosen

  const [found, other] = (['hosts', 'lab'] as const).filter((place) => exists(cluster, place))
  if (other) throw problemError('cluster-in-two-places', { cluster })

  return found
}
