import { existsSync, statSync } from 'node:fs'
import { type Cluster, sameMachine } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { problem, problemError } from '../../model/problem.js'
import type { CommandOptions, Permissions } from '../options.js'
import { possibleFiles, readApplied, readIntended } from '../state/applied.js'
import type { Applied } from '../state/change-record.js'
import { readObserved, requireNotObserved } from '../state/observed.js'
import { type Place, placeOfName, type StateDir, stateOf } from '../state/state.js'
import { loadOrDefault } from './load.js'
import { placeOf, reachedAs, type Target, targetOf } from './place.js'
import { openSession, type Session, type SessionOptions } from './session.js'

/** `lab/prod` selects the lab, even if a cluster with the same name exists on hosts. */
const parseName = (
  word: string,
  only: Place | undefined,
): { name: string; place: Place } | undefined => {
  const [, lab, name = ''] = /^(lab\/)?([a-z0-9-]+)$/.exec(word) ?? []
  const place = only ?? (lab ? 'lab' : placeOfName(name))
  return place && { name, place }
}

/** Whether a word is a path. A directory can have the name of a cluster. */
export const isPath = (word: string): boolean =>
  statSync(word, { throwIfNoEntry: false })?.isDirectory() === false

type Known = (state: StateDir) => Promise<Applied | undefined>

const lastApplied: Known = async (state) =>
  (await readApplied(state)) ?? (await readIntended(state))

const lastBegun: Known = async (state) => (await readIntended(state)) ?? (await readApplied(state))

const find = async (
  fileOrName: string | undefined,
  emit: Emit,
  only: Place | undefined,
  choose: Known,
): Promise<Target> => {
  const named =
    fileOrName === undefined || isPath(fileOrName) ? undefined : parseName(fileOrName, only)
  const known =
    named &&
    ((await choose(stateOf(named.name, named.place))) ??
      (await readObserved(stateOf(named.name, named.place))))
  if (known) return targetOf(known.cluster, named.place)
  if (fileOrName !== undefined && /^[a-z0-9-]+$/.test(fileOrName) && !existsSync(fileOrName)) {
    throw problemError('unknown-cluster', { name: fileOrName })
  }

  const cluster = await loadOrDefault(fileOrName, emit, only)
  return targetOf(cluster, only ?? placeOf(cluster))
}

/**
 * Finds the cluster of a file or a name, for commands that build it. Without either, the built-in
 * cluster. A name means the last change that was begun. If it was not completed, the command
 * continues it instead of reverting it. Throws cluster-in-two-places, unless the command works
 * `only` in one of them, and cluster-only-observed.
 */
export const findTarget = async (
  fileOrName: string | undefined,
  emit: Emit,
  only?: Place,
): Promise<Target> => {
  const target = await find(fileOrName, emit, only, lastBegun)
  await requireNotObserved(target.state)
  return target
}

/** The same for backups, which are also made of an observed cluster. */
export const findBackedUp = (fileOrName: string | undefined, emit: Emit): Promise<Target> =>
  find(fileOrName, emit, undefined, lastBegun)

/**
 * The same for commands that observe or operate a cluster as it runs. A name means the last
 * completed change.
 */
export const findRunning = (fileOrName: string | undefined, emit: Emit): Promise<Target> =>
  find(fileOrName, emit, undefined, lastApplied)

const hasMachinesOf = (one: Cluster, other: Cluster): boolean =>
  one.machines.length === other.machines.length &&
  one.machines.every((machine) =>
    other.machines.some(
      (known) => sameMachine(machine, known) && machine.roles.join() === known.roles.join(),
    ),
  )

/**
 * For commands that change a running cluster and leave its file alone. If the file has other
 * machines than were applied, the applied ones count. Only if one of the `named` machines differs,
 * the file stays as it is, so that a guard refuses the command.
 */
export const findOperated = async (
  fileOrName: string | undefined,
  emit: Emit,
  named: readonly string[] = [],
): Promise<Target> => {
  const target = await findRunning(fileOrName, emit)
  const { cluster, state } = target
  const files = await possibleFiles(state)
  const [running] = files
  if (!running || files.some((file) => hasMachinesOf(cluster, file))) return target

  const differs = cluster.machines.some(
    (machine) =>
      named.includes(machine.name) &&
      !running.machines.some((known) => sameMachine(machine, known)),
  )

  return differs ? target : targetOf(reachedAs(cluster, running), state.place)
}

type ReaderOptions = CommandOptions &
  Permissions &
  Partial<
    Pick<
      SessionOptions,
      | 'bundleDigest'
      | 'bundleVersions'
      | 'dataLost'
      | 'beginsAgain'
      | 'renewsInMemory'
      | 'unreachable'
      | 'excused'
    >
  >

/** Opens a read-only session, and always closes it. */
export const withReader = async <T>(
  fileOrName: string | undefined,
  options: ReaderOptions,
  work: (session: Session, target: Target) => Promise<T>,
): Promise<T> => {
  return withSession(await findRunning(fileOrName, options.emit), options, work)
}

/** The same for a known target. */
export const withSession = async <T>(
  target: Target,
  options: ReaderOptions,
  work: (session: Session, target: Target) => Promise<T>,
): Promise<T> => {
  const session = await openReader(target, options)
  try {
    return await work(session, target)
  } finally {
    await session.close()
  }
}

/** Opens a read-only session, which the caller closes. Warns of CAs that have expired. */
export const openReader = async (target: Target, options: ReaderOptions): Promise<Session> => {
  const session = await openSession(target, { bundleDigest: '', ...options, readOnly: true })
  for (const expired of session.pki?.expired() ?? []) {
    options.emit({
      type: 'warned',
      problem: problem('authority-expired', expired, { severity: 'warning' }),
    })
  }

  return session
}
