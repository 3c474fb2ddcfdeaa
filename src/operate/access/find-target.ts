// Resolves a command's argument, a cluster file or a cluster name, into a `Target`, and opens
// read-only sessions on it. An observed cluster is one that quorate inspects but does not manage.

import { existsSync, statSync } from 'node:fs'
import { withPass } from '../../base/pass.js'
import { type Cluster, hasSshSettings, isSameMachine } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { problem, problemError } from '../../model/problem.js'
import type { CommandOptions, Permissions } from '../options.js'
import { readApplied, readIntended, readPossibleSpecs } from '../state/applied.js'
import type { ChangeRecord } from '../state/change-record.js'
import { readObserved, requireNotObserved } from '../state/observed.js'
import { findRecordedSpecs } from '../state/recorded-specs.js'
import { findProviderName, getStateDir, type ProviderName, type StateDir } from '../state/state.js'
import {
  chooseProviderName,
  createTarget,
  type Target,
  withCurrentAccess,
} from './cluster-target.js'
import { loadClusterOrDefault } from './load.js'
import type { Session, SessionOptions } from './session.js'

/** `lab/prod` selects the lab, even if a cluster with the same name exists on hosts. */
const parseName = (
  argument: string,
  onlyProvider: ProviderName | undefined,
): { name: string; providerName: ProviderName } | undefined => {
  const [, labPrefix, name = ''] = /^(lab\/)?([a-z0-9-]+)$/.exec(argument) ?? []
  const providerName = onlyProvider ?? (labPrefix ? 'lab' : findProviderName(name))
  return providerName && { name, providerName }
}

/**
 * Whether an argument is the path of a file. A directory does not count, because it may be named
 * after a cluster.
 */
export const isPath = (argument: string): boolean =>
  statSync(argument, { throwIfNoEntry: false })?.isDirectory() === false

type RecordReader = (state: StateDir) => Promise<ChangeRecord | undefined>

const readLastApplied: RecordReader = async (state) =>
  (await readApplied(state)) ?? (await readIntended(state))

const readLastStarted: RecordReader = async (state) =>
  (await readIntended(state)) ?? (await readApplied(state))

const findByName = async (
  argument: string,
  onlyProvider: ProviderName | undefined,
  readRecord: RecordReader,
): Promise<Target | undefined> => {
  const reference = parseName(argument, onlyProvider)
  if (!reference) return undefined

  const state = getStateDir(reference.name, reference.providerName)
  const record = (await readRecord(state)) ?? (await readObserved(state))
  return record && createTarget(record.cluster, reference.providerName)
}

const resolveTarget = async (
  fileOrName: string | undefined,
  emit: Emit,
  onlyProvider: ProviderName | undefined,
  readRecord: RecordReader,
  inBackup?: Cluster,
): Promise<Target> => {
  if (fileOrName !== undefined && !isPath(fileOrName)) {
    const target = await findByName(fileOrName, onlyProvider, readRecord)
    if (target) return target

    const isClusterName = /^[a-z0-9-]+$/.test(fileOrName) && !existsSync(fileOrName)
    if (isClusterName) throw problemError('unknown-cluster', { name: fileOrName })
  }

  const cluster = await loadClusterOrDefault(fileOrName, emit, onlyProvider, inBackup)
  return createTarget(cluster, onlyProvider ?? chooseProviderName(cluster))
}

/**
 * Resolves a cluster file or a cluster name, for commands that build the cluster. The default is
 * the built-in cluster. A name selects the spec of the last change that was started, so that an
 * interrupted change is resumed and not rolled back.
 *
 * Throws cluster-only-observed, and cluster-in-two-places unless `onlyProvider` is set.
 */
export const findTarget = async (
  fileOrName: string | undefined,
  emit: Emit,
  onlyProvider?: ProviderName,
): Promise<Target> => {
  const target = await resolveTarget(fileOrName, emit, onlyProvider, readLastStarted)
  await requireNotObserved(target.state)
  return target
}

/**
 * Loads a cluster file for a command that works on existing hosts. Throws file-describes-lab for a
 * file without `ssh`, whose addresses may be anybody's, unless that cluster exists on hosts.
 */
export const loadHostsTarget = async (file: string, emit: Emit): Promise<Target> => {
  const cluster = await loadClusterOrDefault(file, emit, 'hosts')
  const isForLab = cluster.machines.length > 0 && !hasSshSettings(cluster)
  if (isForLab && !findRecordedSpecs('hosts')(cluster.name)) {
    throw problemError('file-describes-lab', { file })
  }

  return createTarget(cluster, 'hosts')
}

/**
 * Like `findTarget`, but accepts an observed cluster, which can be backed up too. For a restore,
 * `inBackup` supplies what the file omits if this computer has no record of the cluster.
 */
export const findTargetToBackUp = (
  fileOrName: string | undefined,
  emit: Emit,
  inBackup?: Cluster,
): Promise<Target> => resolveTarget(fileOrName, emit, undefined, readLastStarted, inBackup)

/**
 * Like `findTarget`, for commands that work on the cluster as it runs. A name selects the spec of
 * the last completed change.
 */
export const findRunningTarget = (fileOrName: string | undefined, emit: Emit): Promise<Target> =>
  resolveTarget(fileOrName, emit, undefined, readLastApplied)

const haveSameMachines = (first: Cluster, second: Cluster): boolean =>
  first.machines.length === second.machines.length &&
  first.machines.every((machine) =>
    second.machines.some(
      (other) => isSameMachine(machine, other) && machine.roles.join() === other.roles.join(),
    ),
  )

/**
 * Resolves the target of a command that changes a running cluster without applying its file. If the
 * file lists other machines than were applied, the applied spec is used. But if one of the
 * `namedMachines` differs, the file is used as it is, so that a guard refuses the command.
 */
export const findMaintenanceTarget = async (
  fileOrName: string | undefined,
  emit: Emit,
  namedMachines: readonly string[] = [],
): Promise<Target> => {
  const target = await findRunningTarget(fileOrName, emit)
  const { cluster, state } = target

  const recordedSpecs = await readPossibleSpecs(state)
  const [running] = recordedSpecs
  if (!running || recordedSpecs.some((spec) => haveSameMachines(cluster, spec))) return target

  const namedMachineDiffers = cluster.machines.some(
    (machine) =>
      namedMachines.includes(machine.name) &&
      !running.machines.some((other) => isSameMachine(machine, other)),
  )

  return namedMachineDiffers
    ? target
    : createTarget(withCurrentAccess(cluster, running), state.providerName)
}

type ReadOnlySessionOptions = CommandOptions &
  Permissions &
  Partial<
    Pick<
      SessionOptions,
      | 'bundleDigest'
      | 'bundleVersions'
      | 'dataLost'
      | 'replacesData'
      | 'renewsInMemory'
      | 'unreachable'
      | 'toleratedFailures'
    >
  >

/** Runs `work` in a read-only session of the running cluster, and always closes the session. */
export const withReadOnlySession = async <T>(
  fileOrName: string | undefined,
  options: ReadOnlySessionOptions,
  work: (session: Session, target: Target) => Promise<T>,
): Promise<T> => {
  const target = await findRunningTarget(fileOrName, options.emit)
  return withSession(target, options, work)
}

/** Like `withReadOnlySession`, for work that reads from one snapshot (base/pass.ts). */
export const withSnapshot: typeof withReadOnlySession = (...args) =>
  withPass(() => withReadOnlySession(...args))

/** Like `withReadOnlySession`, for a target that is already resolved. */
export const withSession = async <T>(
  target: Target,
  options: ReadOnlySessionOptions,
  work: (session: Session, target: Target) => Promise<T>,
): Promise<T> => {
  const session = await openReadOnlySession(target, options)
  try {
    return await work(session, target)
  } finally {
    await session.close()
  }
}

export const warnOfExpiredCAs = (pki: Session['pki'], emit: Emit): void => {
  for (const expired of pki?.expired() ?? []) {
    emit({
      type: 'warned',
      problem: problem('authority-expired', expired, { severity: 'warning' }),
    })
  }
}

/** Opens a read-only session, which the caller closes. Warns of CAs that have expired. */
export const openReadOnlySession = async (
  target: Target,
  options: ReadOnlySessionOptions,
): Promise<Session> => {
  // `ssh` and `kubectl` resolve a target, but need none of the many modules behind a session.
  const { openSession } = await import('./session.js')
  const session = await openSession(target, { bundleDigest: '', ...options, readOnly: true })
  warnOfExpiredCAs(session.pki, options.emit)
  return session
}
