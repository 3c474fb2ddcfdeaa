// `quorate recover` rebuilds an etcd cluster that has lost its quorum. It first inspects the data
// that each member still has (a "copy"). Then it starts a new cluster from the best copy, and the
// other members rejoin.

import { describeError } from '../../base/describe-error.js'
import { discardError, fallBackTo } from '../../base/trace.js'
import { retryEtcdOperation } from '../../etcd/access.js'
import {
  type DamagedCopy,
  type DataCopy,
  isUsableCopy,
  parseDataCopy,
  rankCopies,
} from '../../etcd/data-copies.js'
import { readMemberList, readMemberListWithin } from '../../etcd/members.js'
import { nearlyFullRatio } from '../../etcd/reclaim.js'
import { keepDisabledAddons } from '../../features/addons/operate/disabled-addons.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { isUnreachableError } from '../../machine/ssh-errors.js'
import { etcdMachines, quorumSize } from '../../model/cluster.js'
import { ProblemError, problemError } from '../../model/problem.js'
import { guestFile } from '../../package.js'
import { recoveryStages } from '../../plan/recovery-phases.js'
import { etcdDataDir } from '../../render/etcd.js'
import type { StepContext } from '../../steps/context.js'
import type { StepWork } from '../../steps/step.js'
import { findTarget, withSession } from '../access/find-target.js'
import { requireRunning } from '../access/require-running.js'
import { recordRestore } from '../backup/unfinished-restore.js'
import type { ChangeContext } from '../change/context.js'
import type { Contribution } from '../change/contribution.js'
import { runChange, runInspection } from '../change/path.js'
import type { ApplyOptions, ChangeOptions } from '../options.js'
import { buildApplyCommand } from '../reconcile/apply.js'
import type { ApplyScope, Preparation } from '../reconcile/plan/round.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { requireSupportedChange } from '../reconcile/validation/supported-changes.js'
import type { StateDir } from '../state/state.js'
import { startLabMembers } from './start-lab-members.js'

/** The remaining data of an etcd cluster without a quorum. */
export interface SurvivingEtcdData {
  cluster: string
  members: number
  /** Data with which etcd can start, the best copy first. Recovery uses the first one. */
  copies: DataCopy[]
  damaged: DamagedCopy[]
  /** Data that may be intact, but could not be inspected. It blocks the recovery. */
  unexamined: DamagedCopy[]
  /** Machines that respond, but have no data. */
  empty: string[]
  /** Machines that do not respond. Their data may be newer than all copies. */
  silent: string[]
}

/** What a machine has of etcd's data. Undefined if it has none. */
type MemberInspection = DataCopy | DamagedCopy | undefined | 'unreachable'

/** Subdirectory of each member's data directory, where its previous data is set aside. */
export const recoveryAsideDirectory = 'before-recovery'

/** Loopback port of the temporary etcd that opens a copy of the data. */
const scratchEtcdPort = 23790

/**
 * Allows for eight full reads of the data at 20 MiB/s. Until the new cluster runs, it is read for
 * the copy, the etcd starts, the hash, the compaction and the search.
 */
const getRecoveryTimeoutMs = (sizeMiB: number): number => 180_000 + 8 * sizeMiB * 50

/**
 * guest/etcd/recover.sh with the functions that it requires, followed by `command`. `revision` is
 * the revision to inspect, 0 for the latest.
 */
export const buildRecoverScript = (
  command: string,
  dataDir = etcdDataDir,
  port = scratchEtcdPort,
  revision = 0,
): string => {
  const perlScripts = {
    commit_log: guestFile('etcd/commit-log.pl'),
    raise_revision: guestFile('etcd/raise-revision.pl'),
  }
  const parameters = {
    data_dir: dataDir,
    port,
    revision,
    aside: recoveryAsideDirectory,
    ...perlScripts,
  }
  const functions = [guestScript('faults/functions.sh'), guestScript('steps/stop-control-plane.sh')]

  return [...functions, guestScript('etcd/recover.sh', parameters), command, ''].join('\n')
}

/** Time for an election, or for members that have just started. */
const electionTimeoutMs = 3000
/** Time for the member of a machine that has just booted. */
const bootTimeoutMs = 30_000

/**
 * Inspects the remaining data of all members. Starts the etcd machines of a lab, unless it is a dry
 * run, creates copies on the machines and changes nothing else. Throws etcd-has-quorum if nothing
 * has to be recovered, etcd-members-stopped if enough members still have their data,
 * etcd-data-not-examined if the newest data may be missing, and etcd-data-gone if no member has
 * any.
 */
export const inspectSurvivingEtcdData = async (
  file: string | undefined,
  options: ChangeOptions,
): Promise<SurvivingEtcdData> => {
  const target = await findTarget(file, options.emit)
  if (target.cluster.etcd.external) {
    throw problemError('etcd-is-external', { cluster: target.cluster.name })
  }

  await requireRunning(target, 'recover NAME')

  const run = async ({
    target,
    options,
  }: ChangeContext<ChangeOptions>): Promise<SurvivingEtcdData> => {
    await requireSupportedChange(target, undefined)
    const hasStartedMachines = !options.dryRun && (await startLabMembers(target, options))
    return withSession(target, options, async ({ ctx, cluster }) => {
      if (ctx.etcd.length === 0) throw problemError('cluster-not-built', { cluster: cluster.name })

      const memberList = await readMemberListWithin(
        ctx,
        hasStartedMachines ? bootTimeoutMs : electionTimeoutMs,
      )
      ctx.signal?.throwIfAborted()
      if (memberList) throw problemError('etcd-has-quorum', { cluster: cluster.name })

      const survivingData = await inspectMembers(ctx)
      requireRecoveryNeeded(survivingData)
      return survivingData
    })
  }

  return runInspection({ verb: 'recover', intent: { kind: 'apply', file }, run }, target, options)
}

const inspectMembers = async ({
  cluster,
  fleet,
  emit,
}: StepContext): Promise<SurvivingEtcdData> => {
  const machines = etcdMachines(cluster)
  const unreachable: string[] = []
  const empty: string[] = []
  const copies: (DataCopy | DamagedCopy)[] = []

  await Promise.all(
    machines.map(async ({ name }) => {
      const inspection = await inspectMember(fleet.machine(name))
      if (inspection === 'unreachable') unreachable.push(name)
      else if (inspection === undefined) empty.push(name)
      else copies.push(inspection)

      emit({ type: 'note', level: 'info', text: describeInspection(inspection), machine: name })
    }),
  )

  const unusableCopies = copies.filter((copy): copy is DamagedCopy => !isUsableCopy(copy))
  return {
    cluster: cluster.name,
    members: machines.length,
    copies: rankCopies(copies),
    damaged: unusableCopies.filter((copy) => copy.unexamined === undefined),
    unexamined: unusableCopies.filter((copy) => copy.unexamined),
    empty,
    silent: unreachable,
  }
}

const describeInspection = (inspection: MemberInspection): string => {
  if (inspection === 'unreachable') return 'does not respond'
  if (inspection === undefined) return 'has no etcd data'
  if (isUsableCopy(inspection)) return `has etcd data up to revision ${inspection.revision}`

  return `has etcd data that cannot be used: ${inspection.reason}`
}

/**
 * The size of a machine's etcd data in MiB, or undefined if it is unreachable. Throws if it refuses
 * the login, because it may have the newest data, and may still run etcd.
 */
export const readEtcdDataSize = async (machine: Machine): Promise<number | undefined> => {
  const result = await machine
    .sh(buildRecoverScript('data_size'), { timeoutMs: 30_000 })
    .catch((error: unknown) => {
      if (isUnreachableError(error)) return discardError(error)
      throw error
    })

  return result && Number(result.stdout)
}

const inspectMember = async (machine: Machine): Promise<MemberInspection> => {
  try {
    const sizeMiB = await readEtcdDataSize(machine)
    if (sizeMiB === undefined) return 'unreachable'

    const { stdout } = await machine.sh(buildRecoverScript('examine'), {
      timeoutMs: getRecoveryTimeoutMs(sizeMiB),
    })
    return parseDataCopy(machine.name, stdout)
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error
    return { machine: machine.name, reason: describeError(error), unexamined: true }
  }
}

/**
 * Data that is this many revisions behind predates an earlier recovery, which raises the revision
 * by at least twice as much. Its member was removed and does not count towards the quorum.
 */
const staleRevisionGap = 500_000_000

/**
 * Throws if starting the members is enough, or if there is no data. A recovery can lose data, so it
 * must be necessary.
 */
export const requireRecoveryNeeded = ({
  cluster,
  members,
  copies,
  damaged,
  unexamined,
}: SurvivingEtcdData): void => {
  const newestRevision = copies[0]?.revision ?? 0
  const currentMembers = copies
    .filter(({ revision }) => newestRevision - revision < staleRevisionGap)
    .map((copy) => copy.machine)
  const quorum = quorumSize(members)
  if (currentMembers.length >= quorum) {
    throw problemError('etcd-members-stopped', {
      cluster,
      names: currentMembers.join(', '),
      first: currentMembers[0] ?? '',
      members,
      quorum,
    })
  }

  const [uninspectedCopy] = unexamined
  if (uninspectedCopy) {
    throw problemError(
      'etcd-data-not-examined',
      { reason: uninspectedCopy.reason },
      { machine: uninspectedCopy.machine },
    )
  }

  if (copies.length > 0) return

  const [damagedCopy] = damaged
  throw problemError('etcd-data-gone', {
    cluster,
    reason: damagedCopy
      ? `${damagedCopy.machine}: ${damagedCopy.reason}`
      : 'no machine that responds has any',
  })
}

/**
 * Creates a new etcd cluster from the data of one member. Then all other machines join it.
 * `typedName` is the cluster name that the user typed. After an interruption, run it again if the
 * new cluster does not serve yet, or `apply` otherwise.
 */
export const recover = async (
  file: string | undefined,
  survivingData: SurvivingEtcdData,
  typedName: string | undefined,
  options: ApplyOptions,
): Promise<ApplyResult> => {
  const fileTarget = await findTarget(file, options.emit)
  const { target, inFile } = await keepDisabledAddons(fileTarget, fileTarget.cluster, options.emit)

  const [bestCopy] = survivingData.copies
  const dataLost = etcdMachines(target.cluster)
    .map(({ name }) => name)
    .filter((name) => name !== bestCopy?.machine)

  // A provider that creates machines (the lab) starts them again, so none has to be skipped.
  const skippedMachines = target.provider.provisioner ? [] : survivingData.silent

  const recovery: Preparation = () => {
    if (!bestCopy) {
      throw problemError('etcd-data-gone', {
        cluster: survivingData.cluster,
        reason: 'no copy was found',
      })
    }

    return buildRecovery(target.state, bestCopy.machine, survivingData.silent)
  }

  const scope: ApplyScope = {
    repair: [recovery],
    dataLost,
    absent: skippedMachines,
    addons: 'none',
    inFile,
  }

  const command = buildApplyCommand('recover', { file, confirmation: { typed: typedName } }, scope)

  const run: typeof command.run = async (context, plan) => {
    const result = await command.run(context, plan)
    for (const name of skippedMachines) {
      const text = `does not respond. When it or a replacement with the same address runs, use quorate machine replace ${name}`
      options.emit({ type: 'note', level: 'warning', text, machine: name })
    }

    return result
  }

  return runChange({ ...command, run }, target, options)
}

const buildRecovery = (
  state: StateDir,
  seedMachine: string,
  skippedMachines: readonly string[],
): Contribution => ({
  stages: recoveryStages(seedMachine, skippedMachines),
  work: { 'recovery/begin': buildNewEtcdClusterWork(state), 'recovery/leave': leaveOldCluster },
})

/**
 * Stops the recovery if etcd has a leader again. A machine may have started while the user was
 * confirming. If that restored the quorum, the writes acknowledged since then must not be lost.
 */
const requireNoLeader = async (ctx: StepContext): Promise<void> => {
  const queries = ctx.etcd.map(({ client }) =>
    client.status({ deadlineMs: 2000 }).catch(fallBackTo(undefined)),
  )
  const statuses = await Promise.all(queries)

  const hasLeader = statuses.some((status) => status && status.leaderId !== '0')
  if (hasLeader) throw problemError('etcd-has-quorum', { cluster: ctx.cluster.name })
}

/** The step that starts a new single-member etcd cluster from a machine's data. */
export const buildNewEtcdClusterWork = (state: StateDir): StepWork => ({
  observe: async () => ({ state: 'todo', reason: 'etcd has no quorum' }),
  run: async (ctx, machine) => {
    await requireNoLeader(ctx)

    // From now on, this member's data is authoritative. Resuming an unfinished restore would start
    // a second cluster, so it is marked as done.
    await recordRestore({ cluster: ctx.cluster, fleet: ctx.fleet, state }, '', 'done')

    const host = ctx.fleet.machine(machine)
    const timeoutMs = getRecoveryTimeoutMs((await readEtcdDataSize(host)) ?? 0)
    await host.sh(buildRecoverScript('begin_again'), { timeoutMs })

    const { client } = await retryEtcdOperation(
      ctx,
      machine,
      'starting the new etcd cluster',
      () => readMemberList(ctx),
      timeoutMs,
    )

    const status = await client.status().catch(fallBackTo(undefined))
    const quotaUsage = status ? status.dbSizeBytes / status.dbQuotaBytes : 0
    if (quotaUsage < nearlyFullRatio) return

    const text = `the etcd database uses ${Math.round(100 * quotaUsage)} % of its quota. If etcd rejects writes, run quorate etcd defrag`
    ctx.emit({ type: 'note', level: 'warning', text, machine })
  },
})

const leaveOldCluster: StepWork = {
  observe: async () => ({ state: 'todo', reason: 'has data of the previous etcd cluster' }),
  run: async (ctx, machine) => {
    await ctx.fleet
      .machine(machine)
      .sh(buildRecoverScript('leave_former_cluster'), { timeoutMs: 60_000 })
  },
}
