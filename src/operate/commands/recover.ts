import { describeError } from '../../base/reason.js'
import { discardError, fallBackTo } from '../../base/trace.js'
import { retry } from '../../etcd/access.js'
import {
  type DamagedCopy,
  type DataCopy,
  isUsable,
  parseCopy,
  rankCopies,
} from '../../etcd/copies.js'
import { agreedMembers, agreedWithin } from '../../etcd/members.js'
import { fullShare } from '../../etcd/reclaim.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { isSilence } from '../../machine/ssh-errors.js'
import { etcdMachines, quorumSize } from '../../model/cluster.js'
import { ProblemError, problemError } from '../../model/problem.js'
import { guestFile } from '../../package.js'
import { recoveryStages } from '../../plan/recovery-phases.js'
import { etcdDataDir } from '../../render/etcd.js'
import type { StepContext } from '../../steps/context.js'
import type { StepWork } from '../../steps/step.js'
import { requireRunning } from '../access/running.js'
import { findTarget, withSession } from '../access/target.js'
import { recordRestore } from '../backup/unfinished-restore.js'
import type { Context } from '../change/context.js'
import type { Contribution } from '../change/contribution.js'
import { change } from '../change/path.js'
import type { ApplyOptions, ChangeOptions } from '../options.js'
import { applying } from '../reconcile/apply.js'
import type { Preparation, Scope } from '../reconcile/plan/round.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { requirePossible } from '../reconcile/validation/supported-changes.js'
import type { StateDir } from '../state/state.js'
import { startLabMembers } from './start-lab-members.js'

/** The remaining data of an etcd cluster without a quorum. */
export interface Remains {
  cluster: string
  members: number
  /** Data with which etcd can start, the best copy first. Recovery uses the first one. */
  copies: DataCopy[]
  damaged: DamagedCopy[]
  /** Data that may be intact, but could not be examined. Nothing is recovered before it is. */
  unexamined: DamagedCopy[]
  /** Machines that respond, but have no data. */
  empty: string[]
  /** Machines that do not respond. Their data may be newer than all copies. */
  silent: string[]
}

/** Directory in the data directory of each member for its previous data. */
export const asideDirectory = 'before-recovery'
/** Port on the loopback interface of the machine, for an etcd with the copied data. */
const copyPort = 23790
/**
 * Reads of the whole data until the new cluster runs, each with at least 20 MiB/s: copy, starts,
 * hash, compaction, search.
 */
const timeFor = (mib: number): number => 180_000 + 8 * mib * 50

/**
 * guest/etcd/recover.sh with the functions that it requires, followed by `command`. `revision` is
 * the one to examine, 0 for the latest.
 */
export const recoverScript = (
  command: string,
  dataDir = etcdDataDir,
  port = copyPort,
  revision = 0,
): string => {
  const programs = {
    commit_log: guestFile('etcd/commit-log.pl'),
    raise_revision: guestFile('etcd/raise-revision.pl'),
  }
  const parameters = { data_dir: dataDir, port, revision, aside: asideDirectory, ...programs }
  const functions = [guestScript('faults/functions.sh'), guestScript('steps/stop-control-plane.sh')]

  return [...functions, guestScript('etcd/recover.sh', parameters), command, ''].join('\n')
}

/** Time for an election, or for members that have just started. */
const timeoutMs = 3000
/** Time for the member of a machine that has just booted. */
const startMs = 30_000

/**
 * Examines the remaining data of all members. Starts the etcd machines of a lab, unless it is a dry
 * run, creates copies on the machines and changes nothing else. Throws etcd-has-quorum if nothing
 * has to be recovered, etcd-members-stopped if enough members still have their data,
 * etcd-data-not-examined if the newest data may be missing, and etcd-data-gone if no member has
 * any.
 */
export const validateRemains = async (
  file: string | undefined,
  { dryRun, ...options }: ChangeOptions,
): Promise<Remains> => {
  const target = await findTarget(file, options.emit)
  if (target.cluster.etcd.external) {
    throw problemError('etcd-is-external', { cluster: target.cluster.name })
  }

  await requireRunning(target, 'recover NAME')

  const run = async ({ target, options }: Context<ChangeOptions>): Promise<Remains> => {
    await requirePossible(target, undefined)
    const started = !dryRun && (await startLabMembers(target, options))
    return withSession(target, options, async ({ ctx, cluster }) => {
      if (ctx.etcd.length === 0) throw problemError('cluster-not-built', { cluster: cluster.name })

      const agreed = await agreedWithin(ctx, started ? startMs : timeoutMs)
      ctx.signal?.throwIfAborted()
      if (agreed) throw problemError('etcd-has-quorum', { cluster: cluster.name })

      const remains = await remainsOf(ctx)
      requireLoss(remains)
      return remains
    })
  }

  return change(
    {
      verb: 'recover',
      intent: { kind: 'apply', file },
      run,
      outcomeOf: () => ({ changed: 0, checks: [] }),
    },
    target,
    options,
  )
}

const remainsOf = async ({ cluster, fleet, emit }: StepContext): Promise<Remains> => {
  const machines = etcdMachines(cluster)
  const remains: Remains = {
    cluster: cluster.name,
    members: machines.length,
    copies: [],
    damaged: [],
    unexamined: [],
    empty: [],
    silent: [],
  }

  const found: (DataCopy | DamagedCopy)[] = []
  await Promise.all(
    machines.map(async ({ name }) => {
      const copy = await validate(fleet.machine(name))
      if (copy === 'silent') remains.silent.push(name)
      else if (copy === undefined) remains.empty.push(name)
      else found.push(copy)

      emit({ type: 'note', level: 'info', text: wordsOf(copy), machine: name })
    }),
  )

  const unusable = found.flatMap((one) => (isUsable(one) ? [] : [one]))
  const [unexamined, damaged] = [true, undefined].map((state) =>
    unusable.filter((one) => one.unexamined === state),
  )

  return {
    ...remains,
    copies: rankCopies(found),
    damaged: damaged ?? [],
    unexamined: unexamined ?? [],
  }
}

const wordsOf = (copy: DataCopy | DamagedCopy | undefined | 'silent'): string => {
  if (copy === 'silent') return 'does not respond'
  if (copy === undefined) return 'has no etcd data'

  return isUsable(copy)
    ? `has etcd data up to revision ${copy.revision}`
    : `has etcd data that cannot be used: ${copy.reason}`
}

/**
 * Undefined if the machine does not respond. A machine that refuses the login may have the newest
 * data, and may still run etcd.
 */
export const dataSize = async (machine: Machine): Promise<number | undefined> => {
  const result = await machine
    .sh(recoverScript('data_size'), { timeoutMs: 30_000 })
    .catch((error: unknown) => {
      if (isSilence(error)) return discardError(error)
      throw error
    })

  return result && Number(result.stdout)
}

const validate = async (
  machine: Machine,
): Promise<DataCopy | DamagedCopy | undefined | 'silent'> => {
  try {
    const mib = await dataSize(machine)
    if (mib === undefined) return 'silent'

    return parseCopy(
      machine.name,
      (await machine.sh(recoverScript('examine'), { timeoutMs: timeFor(mib) })).stdout,
    )
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error
    return { machine: machine.name, reason: describeError(error), unexamined: true }
  }
}

/**
 * Data that is so many revisions older is from before a recovery, which adds at least twice as
 * many. A member with this data was removed and does not count for the quorum.
 */
const previousRevisions = 500_000_000

/**
 * Throws if starting the members is enough, or if there is no data. A recovery can lose data, so it
 * must be necessary.
 */
export const requireLoss = ({ cluster, members, copies, damaged, unexamined }: Remains): void => {
  const newest = copies[0]?.revision ?? 0
  const names = copies
    .filter(({ revision }) => newest - revision < previousRevisions)
    .map((copy) => copy.machine)
  const quorum = quorumSize(members)
  if (names.length >= quorum) {
    throw problemError('etcd-members-stopped', {
      cluster,
      names: names.join(', '),
      first: names[0] ?? '',
      members,
      quorum,
    })
  }

  const [unknown] = unexamined
  if (unknown) {
    throw problemError(
      'etcd-data-not-examined',
      { reason: unknown.reason },
      { machine: unknown.machine },
    )
  }

  if (copies.length > 0) return

  const [first] = damaged
  throw problemError('etcd-data-gone', {
    cluster,
    reason: first ? `${first.machine}: ${first.reason}` : 'no machine that responds has any',
  })
}

/**
 * Creates a new etcd cluster from the data of one member. Then all other machines join it.
 * `confirmed` is the name that the user typed. After an interruption, run it again if the new
 * cluster does not serve yet, or `apply` otherwise.
 */
export const recover = async (
  file: string | undefined,
  remains: Remains,
  confirmed: string | undefined,
  options: ApplyOptions,
): Promise<ApplyResult> => {
  const target = await findTarget(file, options.emit)
  const [best] = remains.copies
  const dataLost = etcdMachines(target.cluster).flatMap(({ name }) =>
    name === best?.machine ? [] : [name],
  )

  // Machines that quorate provisions are started again.
  const absent = target.provider.provisioner ? [] : remains.silent

  const recovery: Preparation = () => {
    if (!best) {
      throw problemError('etcd-data-gone', {
        cluster: remains.cluster,
        reason: 'no copy was found',
      })
    }

    return recoveryOf(target.state, best.machine, remains.silent)
  }

  const scope: Scope = {
    repair: [recovery],
    dataLost,
    absent,
    addons: 'none',
    inFile: target.cluster,
  }

  const command = applying('recover', { file, confirmation: { typed: confirmed } }, scope)

  const run: typeof command.run = async (context, plan) => {
    const result = await command.run(context, plan)
    for (const name of absent) {
      const text = `does not respond. When it or a replacement with the same address runs, use quorate machine replace ${name}`
      options.emit({ type: 'note', level: 'warning', text, machine: name })
    }

    return result
  }

  return change({ ...command, run }, target, options)
}

const recoveryOf = (state: StateDir, best: string, absent: readonly string[]): Contribution => ({
  stages: recoveryStages(best, absent),
  work: { 'recovery/begin': beginWork(state), 'recovery/leave': leave },
})

export const beginWork = (state: StateDir): StepWork => ({
  observe: async () => ({ state: 'todo', reason: 'etcd has no quorum' }),
  run: async (ctx, machine) => {
    // A machine may have been started while the user was asked. What it has acknowledged since then
    // must not be lost.
    const asked = ctx.etcd.map(({ client }) =>
      client.status({ deadlineMs: 2000 }).catch(fallBackTo(undefined)),
    )
    if ((await Promise.all(asked)).some((one) => one && one.leaderId !== '0')) {
      throw problemError('etcd-has-quorum', { cluster: ctx.cluster.name })
    }

    // From now on, the data of this member counts. An unfinished restore would begin a second
    // cluster.
    await recordRestore({ cluster: ctx.cluster, fleet: ctx.fleet, state }, '', 'done')
    const target = ctx.fleet.machine(machine)
    const timeoutMs = timeFor((await dataSize(target)) ?? 0)
    await target.sh(recoverScript('begin_again'), { timeoutMs })

    const { client } = await retry(
      ctx,
      machine,
      'starting the new etcd cluster',
      () => agreedMembers(ctx),
      timeoutMs,
    )

    const status = await client.status().catch(fallBackTo(undefined))
    const share = status ? status.dbSizeBytes / status.dbQuotaBytes : 0
    if (share < fullShare) return

    const text = `the etcd database uses ${Math.round(100 * share)} % of its quota. If etcd rejects writes, run quorate etcd defrag`
    ctx.emit({ type: 'note', level: 'warning', text, machine })
  },
})

const leave: StepWork = {
  observe: async () => ({ state: 'todo', reason: 'has data of the previous etcd cluster' }),
  run: async (ctx, machine) => {
    await ctx.fleet
      .machine(machine)
      .sh(recoverScript('leave_former_cluster'), { timeoutMs: 60_000 })
  },
}
