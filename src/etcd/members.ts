import { fallBackTo } from '../base/trace.js'
import type { EtcdStatus } from '../client/etcd.js'
import { etcdMachines, type MachineSpec } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { etcdPeerUrl } from '../render/etcd.js'
import { type EtcdAccess, type MemberClient, retry } from './access.js'

export interface MemberList {
  members: EtcdMemberFacts[]
  /** The member that responded. */
  client: MemberClient
}

/** The member list of a majority. Undefined if no majority responds. */
export const agreedMembers = async ({ etcd }: EtcdAccess): Promise<MemberList | undefined> => {
  const asked = etcd.map(async ({ client }) => ({
    client,
    members: await client.memberList({ deadlineMs: 4000 }),
  }))

  return Promise.any(asked).catch(fallBackTo(undefined))
}

/** The same, with time for an election, or for members that have just started. */
export const agreedWithin = (
  access: EtcdAccess,
  timeoutMs: number,
): Promise<MemberList | undefined> =>
  retry(
    access,
    access.cluster.name,
    'reading the member list',
    () => agreedMembers(access),
    timeoutMs,
  ).catch(fallBackTo(undefined))

export const memberAt = (
  members: readonly EtcdMemberFacts[],
  machine: Pick<MachineSpec, 'address'>,
): EtcdMemberFacts | undefined =>
  members.find((member) => member.peerUrls.includes(etcdPeerUrl(machine)))

/**
 * A member publishes its addresses for clients when it starts for the first time. Its name may be
 * known before: the members of a new cluster are on the list with their names.
 */
export const hasStarted = ({ clientUrls }: EtcdMemberFacts): boolean => clientUrls.length > 0

/** The machine of a member. Undefined if it is not in the cluster file, or no longer. */
export const machineOf = (
  { cluster }: EtcdAccess,
  member: EtcdMemberFacts,
): MachineSpec | undefined =>
  etcdMachines(cluster).find((machine) => member.peerUrls.includes(etcdPeerUrl(machine)))

/** Members that are not in the cluster file, or no longer. */
export const staleMembers = (
  access: EtcdAccess,
  members: readonly EtcdMemberFacts[],
): EtcdMemberFacts[] => members.filter((member) => !machineOf(access, member))

/**
 * Stale members that quorate has added. Somebody else added the others, for example with `kubeadm
 * join`, so they stay.
 */
export const previousMembers = (
  access: EtcdAccess,
  members: readonly EtcdMemberFacts[],
): EtcdMemberFacts[] =>
  staleMembers(access, members).filter(({ peerUrls }) =>
    [...(access.knownAddresses ?? [])].some((address) =>
      peerUrls.includes(etcdPeerUrl({ address })),
    ),
  )

/**
 * Queries one member of the list, even if it is not in the cluster file. Undefined if it does not
 * respond or has never started.
 */
export const queryMember = async <T>(
  { etcd }: EtcdAccess,
  list: MemberList,
  { clientUrls: [url] }: EtcdMemberFacts,
  question: (client: MemberClient) => Promise<T>,
): Promise<T | undefined> => {
  if (url === undefined) return undefined

  const known = etcd.find(({ client }) => client.endpoint === new URL(url).host)?.client
  const client = known ?? list.client.otherMember(url)
  const response = await question(client).catch(fallBackTo(undefined))
  if (!known) client.close()

  return response
}

/** A member with a vote. Without a status, it does not respond. */
export interface Voter {
  member: EtcdMemberFacts
  status?: EtcdStatus
}

/** Every member with a vote. Stale members are included, because they count for the quorum. */
export const observeVoters = (access: EtcdAccess, list: MemberList): Promise<Voter[]> =>
  Promise.all(
    list.members
      .filter((member) => !member.isLearner)
      .map(async (member) => {
        const status = await queryMember(access, list, member, (client) =>
          client.status({ deadlineMs: 2000 }),
        )
        return { member, ...(status ? { status } : {}) }
      }),
  )

/** The member is the leader, or has one. */
export const isHealthy = ({ status }: Voter): boolean =>
  status !== undefined && status.leaderId !== '0'

/** etcd has found that this member holds other data than the majority. */
export const isCorrupt = ({ alarms, memberId }: Pick<EtcdStatus, 'alarms' | 'memberId'>): boolean =>
  alarms.some((alarm) => alarm.alarm === 'CORRUPT' && alarm.memberId === memberId)

/**
 * Two members cannot restart without a pause. The owner has accepted that, but the other member
 * must be healthy, so that the pause ends.
 */
export const isHealthyPair = (
  cluster: EtcdAccess['cluster'],
  voters: number,
  healthyOthers: number,
): boolean => cluster.etcd.allowEvenMembers === true && voters === 2 && healthyOthers === 1
