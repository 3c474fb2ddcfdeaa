import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import type { Fleet } from '../machine/fleet.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { shellQuote } from '../machine/process.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { Emit } from '../model/event.js'
import { type Problem, ProblemError, problem, problemError } from '../model/problem.js'
import type { Timing } from '../model/timing.js'
import { etcdDataDir, renderEtcdConfig } from '../render/etcd.js'
import { type EtcdAccess, retry } from './access.js'
import { evaluatePreviousData } from './former-data.js'
import { agreedMembers, hasStarted, isCorrupt, memberAt } from './members.js'
import { addLearner, disarmPreviousMembers, removeMember } from './membership.js'
import { copyDeadlineMs } from './whole-store.js'

/**
 * Number of Raft entries that the copy may lag behind when it becomes the data directory of the
 * member. The member copies the rest.
 */
const largestLag = 1000

export interface MachineAccess extends EtcdAccess {
  fleet: Pick<Fleet, 'machine'>
  timing: Timing
  emit?: Emit
}

/**
 * Parameters of guest/etcd/join.sh. The new member has the same settings as the others, including
 * the quota.
 */
export const joinParameters = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
): Record<string, string> => ({
  data_dir: etcdDataDir,
  join_config: renderEtcdConfig(cluster, machine, timing, { joining: true }),
})

/** A machine that was off needs this time until its member serves. */
const startMs = 60_000

/**
 * Whether the member on this machine takes part in the cluster, with intact data. Waits for a
 * member that does not respond yet.
 */
export const serves = (
  { etcd, signal, clock }: EtcdAccess,
  machine: string,
  withinMs = 0,
): Promise<boolean> => {
  const client = etcd.find((one) => one.machine === machine)?.client

  const look = async (): Promise<boolean | undefined> => {
    const status = await client?.status({ deadlineMs: 4000 }).catch(fallBackTo(undefined))
    return status && status.leaderId !== '0' ? !isCorrupt(status) : undefined
  }

  return until({ everyMs: 1000, withinMs, signal, clock }, look, () => false)
}

/** Why the machine cannot keep the data of its previous member beside a new copy. */
export const lackOfRoom = async (
  { cluster, timing, fleet }: MachineAccess,
  machine: MachineSpec,
): Promise<Problem | undefined> => {
  const script = guestScript('etcd/join.sh', joinParameters(cluster, machine, timing))
  const { stdout } = await fleet
    .machine(machine.name)
    .sh(`${script}\nlack_of_room`, { timeoutMs: 30_000 })
  const [freeMiB, needMiB] = stdout.trim().split(' ').map(Number)
  if (freeMiB === undefined || needMiB === undefined) return undefined

  return problem(
    'no-room-to-set-aside',
    { folder: etcdDataDir, freeMiB, needMiB },
    { machine: machine.name },
  )
}

const keepPreviousData = async (
  access: MachineAccess,
  machine: Machine,
  script: string,
): Promise<void> => {
  const directory = (
    await machine.sh(`${script}\nkeep_former_data`, { timeoutMs: 30_000 })
  ).stdout.trim()
  if (directory !== '') {
    access.emit?.(
      await evaluatePreviousData(machine, directory, (await agreedMembers(access))?.client),
    )
  }
}

/**
 * Creates the data directory of a new member of a cluster in service. The machine joins as a
 * learner, without a vote, and copies the store. After a kill, it resumes. If the data exists, it
 * does nothing. A voter without data has lost it (etcd-data-lost): a new member replaces it only
 * with `dataLost`, the confirmation of an operator, because an unmounted disk looks the same. Data
 * of a previous member is moved to another directory.
 */
export const joinMember = async (
  access: MachineAccess,
  machine: MachineSpec,
  { dataLost = false } = {},
): Promise<void> => {
  const target = access.fleet.machine(machine.name)
  const script = guestScript('etcd/join.sh', joinParameters(access.cluster, machine, access.timing))
  const { members } = await retry(
    access,
    machine.name,
    'reading the member list',
    () => agreedMembers(access),
    30_000,
  )

  const own = memberAt(members, machine)
  const state =
    own && (await target.sh(`${script}\njoin_state`, { timeoutMs: 20_000 })).stdout.trim()
  const isVoter = own !== undefined && hasStarted(own) && !own.isLearner
  if (
    state === 'joined' &&
    (!isVoter || !dataLost || (await serves(access, machine.name, startMs)))
  ) {
    return
  }

  if (isVoter && !dataLost) {
    throw problemError('etcd-data-lost', { dataDir: etcdDataDir }, { machine: machine.name })
  }

  // The other members expect the data that a member had before, so a member without its data is
  // removed and added again. It is removed first, because etcd rejects a learner while one of three
  // members is down.
  const goesOn = own !== undefined && !isVoter && state === 'begun'
  const lack = await lackOfRoom(access, machine)
  if (lack) throw new ProblemError(lack)

  if (own && !goesOn) await removeMember(access, own)
  else await disarmPreviousMembers(access)

  const learner = await addLearner(access, machine)
  await keepPreviousData(access, target, script)

  const started = await target.sh(
    `${script}\nbegin_join ${shellQuote(learner.list)} ${goesOn ? 'again' : ''}`,
    {
      timeoutMs: 60_000,
      allowFailure: true,
    },
  )

  if (started.exit !== 0) {
    throw problemError(
      'etcd-membership-unchanged',
      { what: 'starting it', reason: started.stderr.trim().slice(-400), seconds: 60 },
      { machine: machine.name },
    )
  }

  const client = access.etcd.find((one) => one.machine === machine.name)?.client

  const hasCopy = async (): Promise<true | undefined> => {
    const agreed = await agreedMembers(access)
    const [mine, theirs] = await Promise.all([
      client?.status({ deadlineMs: 2000 }),
      agreed?.client.status({ deadlineMs: 2000 }),
    ])
    const known = agreed && memberAt(agreed.members, machine)

    return mine && theirs && known?.name && mine.revision >= theirs.revision - largestLag
      ? true
      : undefined
  }

  const { dbSizeBytes } = await retry(
    access,
    machine.name,
    'reading the size of the data',
    async () => (await agreedMembers(access))?.client.status({ deadlineMs: 2000 }),
  )

  await retry(access, machine.name, 'copying the data', hasCopy, copyDeadlineMs(dbSizeBytes))
  await target.sh(`${script}\nend_join`, { timeoutMs: 60_000 })
}
