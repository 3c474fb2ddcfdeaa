// Reads etcd's member list and the members' status, and matches members to the machines in the
// cluster file.

import { fallBackTo } from '../base/trace.js'
import type { EtcdStatus } from '../client/etcd.js'
import { etcdMachines, type MachineSpec } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { problemError } from '../model/problem.js'
import { etcdPeerUrl } from '../render/etcd.js'
import { type EtcdAccess, type MemberClient, retryEtcdOperation } from './access.js'

export interface MemberList {
  members: EtcdMemberFacts[]
  /** The member that responded. */
  client: MemberClient
}

/**
 * Reads the member list that a quorum agrees on, from whichever member responds first. Undefined if
 * there is no quorum.
 */
export const readMemberList = async ({ etcd }: EtcdAccess): Promise<MemberList | undefined> => {
  const requests = etcd.map(async ({ client }) => ({
    client,
    members: await client.memberList({ deadlineMs: 4000 }),
  }))

  return Promise.any(requests).catch(fallBackTo(undefined))
}

/** Reads the member list, or throws etcd-quorum-missing. */
export const requireMemberList = async (access: EtcdAccess): Promise<MemberList> => {
  const list = await readMemberList(access)
  if (!list) throw problemError('etcd-quorum-missing', {})
  return list
}

/**
 * Reads the member list, with time for an election or for members that have just started. Throws
 * etcd-membership-unchanged for `machine` after the timeout.
 */
export const waitForMemberList = (
  access: EtcdAccess,
  machine: string,
  timeoutMs: number,
): Promise<MemberList> =>
  retryEtcdOperation(
    access,
    machine,
    'reading the member list',
    () => readMemberList(access),
    timeoutMs,
  )

/** Like `waitForMemberList`, but returns undefined instead of throwing. */
export const readMemberListWithin = (
  access: EtcdAccess,
  timeoutMs: number,
): Promise<MemberList | undefined> =>
  waitForMemberList(access, access.cluster.name, timeoutMs).catch(fallBackTo(undefined))

export const findMachineMember = (
  members: readonly EtcdMemberFacts[],
  machine: Pick<MachineSpec, 'address'>,
): EtcdMemberFacts | undefined =>
  members.find((member) => member.peerUrls.includes(etcdPeerUrl(machine)))

/**
 * A member publishes its client URLs when it first starts. Its name is no evidence of that, because
 * the members of a new cluster are listed by name before they start.
 */
export const hasMemberStarted = ({ clientUrls }: EtcdMemberFacts): boolean => clientUrls.length > 0

/** The machine of a member. Undefined if it is not in the cluster file. */
export const findMemberMachine = (
  { cluster }: EtcdAccess,
  member: EtcdMemberFacts,
): MachineSpec | undefined =>
  etcdMachines(cluster).find((machine) => member.peerUrls.includes(etcdPeerUrl(machine)))

/** Members whose machine is not in the cluster file. */
export const findStaleMembers = (
  access: EtcdAccess,
  members: readonly EtcdMemberFacts[],
): EtcdMemberFacts[] => members.filter((member) => !findMemberMachine(access, member))

/**
 * Stale members that quorate added, and may therefore remove. Members that somebody else added, for
 * example with `kubeadm join`, must stay.
 */
export const findPreviousMembers = (
  access: EtcdAccess,
  members: readonly EtcdMemberFacts[],
): EtcdMemberFacts[] => {
  const knownUrls = [...(access.knownAddresses ?? [])].map((address) => etcdPeerUrl({ address }))

  return findStaleMembers(access, members).filter(({ peerUrls }) =>
    peerUrls.some((url) => knownUrls.includes(url)),
  )
}

/**
 * Queries one member of the list, even if it is not in the cluster file. Undefined if it does not
 * respond or has never started.
 */
export const queryMember = async <T>(
  { etcd }: EtcdAccess,
  list: MemberList,
  { clientUrls: [url] }: EtcdMemberFacts,
  query: (client: MemberClient) => Promise<T>,
): Promise<T | undefined> => {
  if (url === undefined) return undefined

  const existingClient = etcd.find(({ client }) => client.endpoint === new URL(url).host)?.client
  const client = existingClient ?? list.client.otherMember(url)
  const response = await query(client).catch(fallBackTo(undefined))
  if (!existingClient) client.close()

  return response
}

/** A voting member. `status` is absent if it does not respond. */
export interface Voter {
  member: EtcdMemberFacts
  status?: EtcdStatus
}

/** Reads the status of every voting member. Stale members count toward the quorum too. */
export const observeVoters = (access: EtcdAccess, list: MemberList): Promise<Voter[]> => {
  const observe = async (member: EtcdMemberFacts): Promise<Voter> => {
    const status = await queryMember(access, list, member, (client) =>
      client.status({ deadlineMs: 2000 }),
    )
    return status ? { member, status } : { member }
  }

  const votingMembers = list.members.filter((member) => !member.isLearner)
  return Promise.all(votingMembers.map(observe))
}

/** Whether the member responds and knows a leader. etcd reports leader id 0 if there is none. */
export const isHealthyVoter = ({ status }: Voter): boolean =>
  status !== undefined && status.leaderId !== '0'

/** Whether etcd has found that this member's data differs from the majority's. */
export const isCorrupt = ({ alarms, memberId }: Pick<EtcdStatus, 'alarms' | 'memberId'>): boolean =>
  alarms.some((alarm) => alarm.alarm === 'CORRUPT' && alarm.memberId === memberId)

/**
 * A two-member cluster loses its quorum while either member restarts. The user accepts that with
 * `allowEvenMembers`, but the other member must be healthy, so that the quorum returns.
 */
export const isHealthyPair = (
  cluster: EtcdAccess['cluster'],
  voters: number,
  healthyOthers: number,
): boolean => cluster.etcd.allowEvenMembers === true && voters === 2 && healthyOthers === 1
