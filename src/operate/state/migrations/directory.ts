// Migrates the local state directory from the layout of earlier quorate versions.

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join, resolve } from 'node:path'
import { describeError } from '../../../base/describe-error.js'
import { sha256 } from '../../../base/sha256.js'
import { discardError } from '../../../base/trace.js'
import { labPaths } from '../../../lab/paths.js'
import { ProblemError, problemError } from '../../../model/problem.js'
import { buildLockedError, parseLockOwner } from '../../../run/lock-owner.js'
import { buildDrillsPath, buildJournalPath, buildStatePaths, type ProviderName } from '../layout.js'
import { copyDirectoryAtomically, moveWithoutReplacing } from './move.js'
import { isUnversionedRecord } from './records.js'

// The first layout had one directory for each cluster, `clusters/NAME`, with these entries next to
// the keys and the change record.
const labMarker = 'lab'
const journalFile = 'journal.ndjson'
const drillsDir = 'drills'
const lockFile = 'lock'

const readTextIfExists = (path: string): string =>
  existsSync(path) ? readFileSync(path, 'utf8') : ''

/** Also empty if permission is denied. The command then reports the file that it cannot read. */
const listDirectory = (dir: string): string[] => {
  try {
    return readdirSync(dir).filter((name) => !name.startsWith('.'))
  } catch (error) {
    discardError(error)
    return []
  }
}

const isFirstLayout = (dir: string): boolean => {
  if ([labMarker, journalFile, drillsDir].some((name) => existsSync(join(dir, name)))) return true

  try {
    return isUnversionedRecord(JSON.parse(readTextIfExists(join(dir, 'cluster.json'))))
  } catch (error) {
    // A damaged record is reported by the commands that need it.
    discardError(error)
    return false
  }
}

/**
 * Throws cluster-locked if an earlier version of quorate is still using the directory. Its lock is
 * an abstract Unix socket.
 */
const requireUnused = (dir: string): void => {
  const path = resolve(dir, lockFile)
  if (!existsSync(path)) return

  const socketName = `@quorate-lock-${sha256(path).slice(0, 40)}`
  if (readTextIfExists('/proc/net/unix').includes(socketName)) {
    throw buildLockedError(parseLockOwner(readTextIfExists(path)), new Date())
  }
}

/**
 * In earlier versions, all users shared root's state directory. Copies this user's clusters from
 * there, once each. The originals stay, because root may use them.
 */
const copyFromShared = (root: string, sharedRoot: string): void => {
  for (const name of listDirectory(join(sharedRoot, 'clusters'))) {
    const from = buildStatePaths(sharedRoot, name, 'hosts').dir
    const to = buildStatePaths(root, name, 'hosts').dir
    const copiedMarker = join(root, 'copied', name)
    if (existsSync(copiedMarker) || !isFirstLayout(from)) continue
    if (statSync(from).uid !== process.getuid?.()) continue

    requireUnused(from)
    if (!existsSync(to)) copyDirectoryAtomically(root, from, to)
    mkdirSync(copiedMarker, { recursive: true, mode: 0o700 })
  }
}

/**
 * Moves a lab's state into the lab directory. If a cluster was rehearsed in a lab and then applied
 * to hosts, both used the same keys, so both get them.
 */
const separateLab = (root: string, name: string): void => {
  const hosts = buildStatePaths(root, name, 'hosts')
  const lab = buildStatePaths(root, name, 'lab')
  const events = readTextIfExists(join(hosts.dir, journalFile))
  const isOnHosts = events.includes('"verb":"apply"')

  // `up` wrote the marker only once it had the bundle, so a lab may be missing it. The journal's
  // commands (`verb`) then identify it.
  const isLab =
    existsSync(join(hosts.dir, labMarker)) ||
    (events.includes('"verb":"up"') && !isOnHosts && !existsSync(hosts.pki))
  if (!isLab) return

  // The lab may have been removed since, and perhaps recreated with other keys.
  const labNeedsState = existsSync(labPaths(root, name).dir) && !existsSync(lab.dir)
  if (isOnHosts) {
    if (labNeedsState) {
      copyDirectoryAtomically(root, hosts.dir, lab.dir, [
        labMarker,
        journalFile,
        drillsDir,
        lockFile,
      ])
    }
    rmSync(join(hosts.dir, labMarker))
  } else if (labNeedsState) {
    moveWithoutReplacing(hosts.dir, lab.dir)
  } else {
    moveWithoutReplacing(hosts.dir, join(root, 'set-aside', name))
  }
}

/** See `withRecordedLogin`. */
const recordRootLogin = (root: string, name: string): void => {
  const { dir, rootLogin } = buildStatePaths(root, name, 'hosts')
  if (isFirstLayout(dir) && !existsSync(rootLogin)) writeFileSync(rootLogin, '', { mode: 0o600 })
}

/**
 * Moves the journal and the drill results out of the cluster directory, so that they outlive it.
 */
const moveHistory = (root: string, name: string, providerName: ProviderName): void => {
  const { dir } = buildStatePaths(root, name, providerName)

  const oldDrills = join(dir, drillsDir)
  for (const run of listDirectory(oldDrills)) {
    moveWithoutReplacing(join(oldDrills, run), join(buildDrillsPath(root, name, providerName), run))
  }
  if (existsSync(oldDrills) && readdirSync(oldDrills).length === 0) rmdirSync(oldDrills)

  if (existsSync(join(dir, journalFile))) {
    moveWithoutReplacing(join(dir, journalFile), buildJournalPath(root, name, providerName))
  }
  if (existsSync(join(dir, labMarker))) rmSync(join(dir, labMarker))
}

/**
 * Oldest first. Each migration inspects the files to see what remains to be done, and changes them
 * in atomic steps, so that the next command can resume if the process is killed.
 */
const migrations: readonly ((root: string, name: string) => void)[] = [
  (root, name) => requireUnused(buildStatePaths(root, name, 'hosts').dir),
  separateLab,
  recordRootLogin,
  (root, name) => moveHistory(root, name, 'hosts'),
  (root, name) => moveHistory(root, name, 'lab'),
]

const needsMigration = (root: string, name: string): boolean =>
  isFirstLayout(buildStatePaths(root, name, 'hosts').dir) ||
  isFirstLayout(buildStatePaths(root, name, 'lab').dir)

const migrate = (root: string, sharedRoot: string | undefined): void => {
  if (sharedRoot !== undefined) copyFromShared(root, sharedRoot)

  const clusters = listDirectory(join(root, 'clusters'))
  const labs = listDirectory(join(root, 'labs'))
  for (const name of new Set([...clusters, ...labs])) {
    if (!needsMigration(root, name)) continue
    for (const migration of migrations) migration(root, name)
  }
}

/**
 * Converts a state directory of any earlier version to the current layout. Deletes no data:
 * anything that does not fit is moved to `set-aside`. `sharedRoot` is the directory that an earlier
 * version used instead of `root`. Throws state-not-migrated, or cluster-locked while that version
 * is running.
 */
export const migrateState = (root: string, sharedRoot?: string, attempts = 10): void => {
  try {
    migrate(root, sharedRoot)
  } catch (cause) {
    if (cause instanceof ProblemError) throw cause

    // A file disappears if another command is migrating at the same time and moves it first.
    const lostRace = (cause as NodeJS.ErrnoException).code === 'ENOENT'
    if (!lostRace || attempts <= 1) {
      const data = { path: root, reason: describeError(cause) }
      throw problemError('state-not-migrated', data, { cause })
    }

    migrateState(root, sharedRoot, attempts - 1)
    discardError(cause)
  }
}
