// Joins a machine to a running etcd cluster as a learner; membership.ts promotes it later. The
// commands on the machine, such as `begin_join`, are shell functions of guest/etcd/join.sh.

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
import { type EtcdAccess, retryEtcdOperation } from './access.js'
import {
  findMachineMember,
  hasMemberStarted,
  isCorrupt,
  readMemberList,
  waitForMemberList,
} from './members.js'
import { addLearner, disarmPreviousMembers, removeMember } from './membership.js'
import { evaluatePreviousData } from './previous-data.js'
import { copyDeadlineMs } from './whole-store.js'

/**
 * Number of revisions that the copy may lag behind when it becomes the member's data directory. The
 * member catches up on the rest.
 */
const maxRevisionLag = 1000

export interface MachineAccess extends EtcdAccess {
  fleet: Pick<Fleet, 'machine'>
  timing: Timing
  emit?: Emit
}

/**
 * Parameters of guest/etcd/join.sh. The new member has the same settings as the others, including
 * the quota.
 */
export const buildJoinParameters = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
): Record<string, string> => ({
  data_dir: etcdDataDir,
  join_config: renderEtcdConfig(cluster, machine, timing, { joining: true }),
})

/** Time for a member to start serving after its machine was powered on. */
const startTimeoutMs = 60_000

/**
 * Whether the member on this machine takes part in the cluster, with intact data. Waits for a
 * member that does not respond yet.
 */
export const isMemberServing = (
  { etcd, signal, clock }: EtcdAccess,
  machine: string,
  withinMs = 0,
): Promise<boolean> => {
  const client = etcd.find((member) => member.machine === machine)?.client

  const poll = async (): Promise<boolean | undefined> => {
    const status = await client?.status({ deadlineMs: 4000 }).catch(fallBackTo(undefined))
    if (!status || status.leaderId === '0') return undefined
    return !isCorrupt(status)
  }

  return until(
    {
      waitsFor: `the etcd member ${machine} to have a leader`,
      everyMs: 1000,
      withinMs,
      signal,
      clock,
    },
    poll,
    () => false,
  )
}

/** Returns a problem if the disk cannot hold the previous member's data beside a new copy. */
export const findJoinSpaceProblem = async (
  { cluster, timing, fleet }: MachineAccess,
  machine: MachineSpec,
): Promise<Problem | undefined> => {
  const script = guestScript('etcd/join.sh', buildJoinParameters(cluster, machine, timing))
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

const setPreviousDataAside = async (
  access: MachineAccess,
  machine: Machine,
  script: string,
): Promise<void> => {
  const { stdout } = await machine.sh(`${script}\nkeep_former_data`, { timeoutMs: 30_000 })
  const directory = stdout.trim()
  if (directory === '' || !access.emit) return

  const list = await readMemberList(access)
  access.emit(await evaluatePreviousData(machine, directory, list?.client))
}

/** `begun` after an interrupted join, and `joined` if the member has its data directory. */
const readJoinState = async (machine: Machine, script: string): Promise<string> => {
  const { stdout } = await machine.sh(`${script}\njoin_state`, { timeoutMs: 20_000 })
  return stdout.trim()
}

/** Waits until the learner on this machine has copied the store. */
const waitForCopy = async (access: EtcdAccess, machine: MachineSpec): Promise<void> => {
  const learnerClient = access.etcd.find((member) => member.machine === machine.name)?.client

  const readClusterStatus = async () => {
    const list = await readMemberList(access)
    return list?.client.status({ deadlineMs: 2000 })
  }

  const hasCaughtUp = async (): Promise<true | undefined> => {
    const list = await readMemberList(access)
    const [learnerStatus, clusterStatus] = await Promise.all([
      learnerClient?.status({ deadlineMs: 2000 }),
      list?.client.status({ deadlineMs: 2000 }),
    ])
    const learner = list && findMachineMember(list.members, machine)
    if (!learnerStatus || !clusterStatus || !learner?.name) return undefined

    const lag = clusterStatus.revision - learnerStatus.revision
    return lag <= maxRevisionLag ? true : undefined
  }

  const { dbSizeBytes } = await retryEtcdOperation(
    access,
    machine.name,
    'reading the size of the data',
    readClusterStatus,
  )
  await retryEtcdOperation(
    access,
    machine.name,
    'copying the data',
    hasCaughtUp,
    copyDeadlineMs(dbSizeBytes),
  )
}

/**
 * Creates the data directory of a new member of a running cluster. The machine joins as a learner,
 * without a vote, and copies the store. Resumes an interrupted join, and does nothing after a
 * complete one. The data of a previous member is set aside.
 *
 * Throws etcd-data-lost for a voter without data. Such a member is replaced only if the user
 * confirms the loss with `dataLost`, because an unmounted disk looks the same. A member with data
 * first gets time to start, unless its log has shown that the data `isDamaged`.
 */
export const joinMember = async (
  access: MachineAccess,
  machine: MachineSpec,
  { dataLost = false, isDamaged = false } = {},
): Promise<void> => {
  const target = access.fleet.machine(machine.name)
  const script = guestScript(
    'etcd/join.sh',
    buildJoinParameters(access.cluster, machine, access.timing),
  )

  const { members } = await waitForMemberList(access, machine.name, 30_000)
  const member = findMachineMember(members, machine)
  const state = member && (await readJoinState(target, script))
  const isVoter = member !== undefined && hasMemberStarted(member) && !member.isLearner

  if (state === 'joined') {
    const mayReplace = isVoter && dataLost
    if (!mayReplace) return
    if (await isMemberServing(access, machine.name, isDamaged ? 0 : startTimeoutMs)) return
  }

  if (isVoter && !dataLost) {
    throw problemError('etcd-data-lost', { dataDir: etcdDataDir }, { machine: machine.name })
  }

  const spaceProblem = await findJoinSpaceProblem(access, machine)
  if (spaceProblem) throw new ProblemError(spaceProblem)

  // The other members expect the data that a member had before, so a member without its data is
  // removed and added again. It is removed first, because etcd rejects a learner while one of three
  // members is down.
  const isResuming = !isVoter && state === 'begun'
  if (member && !isResuming) await removeMember(access, member)
  else await disarmPreviousMembers(access)

  const learner = await addLearner(access, machine)
  await setPreviousDataAside(access, target, script)

  const command = `${script}\nbegin_join ${shellQuote(learner.list)} ${isResuming ? 'again' : ''}`
  const { exit, stderr } = await target.sh(command, { timeoutMs: 60_000, allowFailure: true })
  if (exit !== 0) {
    throw problemError(
      'etcd-membership-unchanged',
      { what: 'starting it', reason: stderr.trim().slice(-400), seconds: 60 },
      { machine: machine.name },
    )
  }

  await waitForCopy(access, machine)
  await target.sh(`${script}\nend_join`, { timeoutMs: 60_000 })
}
