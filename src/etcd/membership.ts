// Adds, promotes and removes etcd members. A "previous" member is one that quorate added, and whose
// machine is no longer in the cluster file.

import { EtcdError } from '../client/etcd-error.js'
import type { MachineSpec } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { etcdPeerUrl } from '../render/etcd.js'
import { type EtcdAccess, retryEtcdOperation } from './access.js'
import { transferEtcdLeadership } from './leader.js'
import {
  findMachineMember,
  findPreviousMembers,
  type MemberList,
  queryMember,
  readMemberList,
} from './members.js'

/**
 * Number of Raft entries that a learner may lag behind when it is promoted. etcd itself allows a
 * tenth of the log, which can be millions of entries.
 */
const maxLearnerLag = 1000

export interface Learner {
  member: EtcdMemberFacts
  /** All members, in the format of etcd's initial-cluster setting: `a=https://...,b=...`. */
  list: string
}

/**
 * How often etcd may refuse a learner before dead previous members are removed. These attempts
 * outlast the 5 s after which etcd considers a restarted peer connected.
 */
const toleratedRefusals = 12

/** etcd rejects a learner while another one is copying, or while too many voters are down. */
const isLearnerRefusal = (error: unknown): boolean =>
  error instanceof EtcdError && /unhealthy cluster|too many learner/.test(error.text)

/**
 * Formats etcd's initial-cluster setting for a joining member. The names of the other members only
 * have to be distinct. A machine with a new address may be listed twice, so its old member is named
 * by id.
 */
const formatInitialCluster = (
  members: readonly EtcdMemberFacts[],
  learnerId: string,
  learnerName: string,
): string => {
  const getName = ({ id, name }: EtcdMemberFacts): string => {
    if (id === learnerId) return learnerName
    if (!name || name === learnerName) return id
    return name
  }

  return members
    .flatMap((member) => member.peerUrls.map((url) => `${getName(member)}=${url}`))
    .join(',')
}

/**
 * Adds the machine to the member list as a learner, unless it is on the list. etcd rejects a
 * learner while one of three members is down. If that member is no longer in the cluster file, it
 * is removed first.
 */
export const addLearner = (access: EtcdAccess, machine: MachineSpec): Promise<Learner> => {
  let refusals = 0

  const addToList = async (list: MemberList): Promise<EtcdMemberFacts[]> => {
    // etcd accepts only one learner at a time. An interrupted join may have left one behind, for a
    // machine that is no longer in the cluster file.
    for (const member of findPreviousMembers(access, list.members)) {
      if (member.isLearner) await list.client.memberRemove(member.id)
    }

    try {
      const { members } = await list.client.memberAdd([etcdPeerUrl(machine)])
      return members
    } catch (error) {
      if (isLearnerRefusal(error)) {
        refusals++
        if (refusals > toleratedRefusals) await removeDeadPreviousMembers(access, list)
      }
      throw error
    }
  }

  return retryEtcdOperation(access, machine.name, 'adding the learner', async () => {
    const list = await readMemberList(access)
    if (!list) return undefined

    const isListed = findMachineMember(list.members, machine) !== undefined
    const members = isListed ? list.members : await addToList(list)
    const member = findMachineMember(members, machine)
    if (!member) return undefined

    return { member, list: formatInitialCluster(members, member.id, machine.name) }
  })
}

/**
 * Removing a dead voter never increases the number of required votes, so it cannot endanger the
 * quorum.
 */
const removeDeadPreviousMembers = async (access: EtcdAccess, list: MemberList): Promise<void> => {
  for (const member of findPreviousMembers(access, list.members)) {
    const status = await queryMember(access, list, member, (client) =>
      client.status({ deadlineMs: 5000 }),
    )
    if (!status) await list.client.memberRemove(member.id)
  }
}

/** Promotes a learner to a voter as soon as its copy is up to date. */
export const promoteLearner = (access: EtcdAccess, machine: MachineSpec): Promise<true> =>
  retryEtcdOperation(access, machine.name, 'promoting the learner', async () => {
    const list = await readMemberList(access)
    const member = list && findMachineMember(list.members, machine)
    if (!list || !member) return undefined
    if (!member.isLearner) return true

    const learnerClient = access.etcd.find((entry) => entry.machine === machine.name)?.client
    const [learnerStatus, clusterStatus] = await Promise.all([
      learnerClient?.status({ deadlineMs: 2000 }),
      list.client.status({ deadlineMs: 2000 }),
    ])
    if (!learnerStatus) return undefined

    const lag = clusterStatus.raftIndex - learnerStatus.raftIndex
    if (lag > maxLearnerLag) return undefined

    await list.client.memberPromote(member.id)
    return true
  })

/**
 * Removes a member from the list. etcd rejects a removal that would lose the quorum; this is
 * retried.
 */
export const removeMember = async (access: EtcdAccess, member: EtcdMemberFacts): Promise<void> => {
  await transferEtcdLeadership(access, member)
  await retryEtcdOperation(access, member.name || member.id, 'removing the member', async () => {
    const list = await readMemberList(access)
    if (!list) return undefined

    const isListed = list.members.some(({ id }) => id === member.id)
    if (isListed) await list.client.memberRemove(member.id)
    return true
  })

  await disarmPreviousMembers(access)
}

/**
 * Disarms the alarms of members that are no longer on the list. If etcd has found that a member has
 * corrupt data, it rejects the requests of all clients, even after the member was removed.
 */
export const disarmPreviousMembers = async (access: EtcdAccess): Promise<void> => {
  const list = await readMemberList(access)
  if (!list) return

  const { alarms = [] } = await list.client.status()
  for (const alarm of alarms) {
    const isListed = list.members.some(({ id }) => id === alarm.memberId)
    if (!isListed) await list.client.alarmDisarm(alarm)
  }
}
