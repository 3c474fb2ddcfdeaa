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
import { describeError } from '../../../base/reason.js'
import { sha256 } from '../../../base/sha256.js'
import { discardError } from '../../../base/trace.js'
import { labPaths } from '../../../lab/paths.js'
import { ProblemError, problemError } from '../../../model/problem.js'
import { lockedBy, parseOwner } from '../../../run/lock-owner.js'
import { drillsIn, journalIn, type Place, stateIn } from '../layout.js'
import { copy, move } from './move.js'
import { hasNoVersion } from './records.js'

/**
 * The first layout had one directory for each cluster, `clusters/NAME`, with these entries beside
 * keys and record. `lab` marked a lab.
 */
const [labMark, journal, drills, lock] = ['lab', 'journal.ndjson', 'drills', 'lock']

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '')

/** Empty also without permission: then the command reports the file that it cannot read. */
const namesIn = (dir: string): string[] => {
  try {
    return readdirSync(dir).filter((name) => !name.startsWith('.'))
  } catch (error) {
    discardError(error)
    return []
  }
}

const isFirstLayout = (dir: string): boolean => {
  if ([labMark, journal, drills].some((name) => existsSync(join(dir, name)))) return true

  try {
    return hasNoVersion(JSON.parse(textOf(join(dir, 'cluster.json'))))
  } catch (error) {
    // A damaged record is reported by the commands that need it.
    discardError(error)
    return false
  }
}

/**
 * An earlier version may still work in the directory. Its lock is a socket with an abstract name.
 * Throws cluster-locked.
 */
const requireUnused = (dir: string): void => {
  const path = resolve(dir, lock)
  if (
    existsSync(path) &&
    textOf('/proc/net/unix').includes(`@quorate-lock-${sha256(path).slice(0, 40)}`)
  ) {
    throw lockedBy(parseOwner(textOf(path)), new Date())
  }
}

/**
 * All users had the state directory of root. Copies each cluster of this user from there, once. The
 * original stays, because root may use it.
 */
const copyFromShared = (root: string, shared: string): void => {
  for (const name of namesIn(join(shared, 'clusters'))) {
    const [from, to] = [stateIn(shared, name, 'hosts').dir, stateIn(root, name, 'hosts').dir]
    const copied = join(root, 'copied', name)
    if (existsSync(copied) || !isFirstLayout(from) || statSync(from).uid !== process.getuid?.()) {
      continue
    }

    requireUnused(from)
    if (!existsSync(to)) copy(root, from, to)
    mkdirSync(copied, { recursive: true, mode: 0o700 })
  }
}

/**
 * Moves the state of a lab to the directory of the lab. After a rehearsal, a lab and hosts shared
 * their keys, so both get them.
 */
const separateLab = (root: string, name: string): void => {
  const [hosts, lab] = [stateIn(root, name, 'hosts'), stateIn(root, name, 'lab')]
  const events = textOf(join(hosts.dir, journal))
  const isOnHosts = events.includes('"verb":"apply"')

  // `up` wrote the mark when it had the bundle.
  const isLab =
    existsSync(join(hosts.dir, labMark)) ||
    (events.includes('"verb":"up"') && !isOnHosts && !existsSync(hosts.pki))
  if (!isLab) return

  // Otherwise the lab was removed since, and perhaps created again with other keys.
  const isAwaited = existsSync(labPaths(root, name).dir) && !existsSync(lab.dir)
  if (isOnHosts) {
    if (isAwaited) copy(root, hosts.dir, lab.dir, [labMark, journal, drills, lock])
    rmSync(join(hosts.dir, labMark))
  } else if (isAwaited) {
    move(hosts.dir, lab.dir)
  } else {
    move(hosts.dir, join(root, 'set-aside', name))
  }
}

/** See `withRecordedLogin`. */
const keepLogin = (root: string, name: string): void => {
  const { dir, rootLogin } = stateIn(root, name, 'hosts')
  if (isFirstLayout(dir) && !existsSync(rootLogin)) writeFileSync(rootLogin, '', { mode: 0o600 })
}

/** Journals and drills are outside of the directory of their cluster, so that they outlast it. */
const moveHistory = (root: string, name: string, place: Place): void => {
  const { dir } = stateIn(root, name, place)
  for (const run of namesIn(join(dir, drills))) {
    move(join(dir, drills, run), join(drillsIn(root, name, place), run))
  }
  if (existsSync(join(dir, drills)) && readdirSync(join(dir, drills)).length === 0) {
    rmdirSync(join(dir, drills))
  }
  if (existsSync(join(dir, journal))) move(join(dir, journal), journalIn(root, name, place))
  if (existsSync(join(dir, labMark))) rmSync(join(dir, labMark))
}

/**
 * Oldest first. Each finds its work in the files, and changes them by atomic steps, so that the
 * next command continues after a kill.
 */
const migrations: readonly ((root: string, name: string) => void)[] = [
  (root, name) => requireUnused(stateIn(root, name, 'hosts').dir),
  separateLab,
  keepLogin,
  (root, name) => moveHistory(root, name, 'hosts'),
  (root, name) => moveHistory(root, name, 'lab'),
]

const migrate = (root: string, shared: string | undefined): void => {
  if (shared !== undefined) copyFromShared(root, shared)
  for (const name of new Set([
    ...namesIn(join(root, 'clusters')),
    ...namesIn(join(root, 'labs')),
  ])) {
    if (
      !(['hosts', 'lab'] as const).some((place) => isFirstLayout(stateIn(root, name, place).dir))
    ) {
      continue
    }
    for (const migration of migrations) migration(root, name)
  }
}

/**
 * Converts a state directory of any earlier version to the present layout. Deletes no data: what
 * has no place goes to `set-aside`. `shared` is the directory that an earlier version used in place
 * of this one. Throws state-not-migrated, and cluster-locked while that version is at work.
 */
export const migrateState = (root: string, shared?: string, attempts = 10): void => {
  try {
    migrate(root, shared)
  } catch (cause) {
    if (cause instanceof ProblemError) throw cause

    // Another command migrates at the same time, and was first to move a file.
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT' && attempts > 1) {
      migrateState(root, shared, attempts - 1)
    } else {
      throw problemError(
        'state-not-migrated',
        { path: root, reason: describeError(cause) },
        { cause },
      )
    }

    discardError(cause)
  }
}
