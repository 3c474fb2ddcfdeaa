import type { EtcdStatus } from '../client/etcd.js'
import { requireSpace } from '../machine/free-space.js'
import { quorumSize } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { problemError } from '../model/problem.js'
import { minReclaimableSpace, reserveBytes } from '../render/defragment.js'
import { etcdDataDir } from '../render/etcd.js'
import type { EtcdAccess } from './access.js'
import { transferEtcdLeadership } from './leader.js'
import {
  findMemberMachine,
  isHealthyPair,
  isHealthyVoter,
  type MemberList,
  observeVoters,
  queryMember,
  type Voter,
  waitForMemberList,
} from './members.js'
import { storeDeadlineMs } from './whole-store.js'

/** Whether defragmenting a member is worthwhile. */
export const isFragmented = ({
  dbSizeBytes,
  dbSizeInUseBytes,
}: Pick<EtcdStatus, 'dbSizeBytes' | 'dbSizeInUseBytes'>): boolean => {
  const freeBytes = dbSizeBytes - dbSizeInUseBytes
  return (
    freeBytes >= minReclaimableSpace.bytes &&
    freeBytes * 100 >= minReclaimableSpace.percent * dbSizeBytes
  )
}

export interface DefragmentResult {
  member: string
  fromBytes: number
  toBytes: number
}

/**
 * Defragments the members in sequence, because a member serves no requests while it rewrites its
 * file. The leader is last and transfers its leadership first. Skips members that would free little
 * space, unless `always`. Before each member, all voters must be healthy, or at least a quorum
 * without that member (else etcd-quorum-at-risk), and its disk must have room (else
 * machine-disk-too-small).
 */
export const defragment = async (
  access: EtcdAccess,
  { always = false } = {},
): Promise<DefragmentResult[]> => {
  const results: DefragmentResult[] = []

  for (;;) {
    access.signal?.throwIfAborted()
    const next = await findNextToDefragment(access, always, results)
    if (!next) return results

    const { list, member, status } = next
    await transferEtcdLeadership(access, member)

    const toBytes = await defragmentMember(access, list, member, status)
    results.push({ member: member.name, fromBytes: status.dbSizeBytes, toBytes })
  }
}

/**
 * Finds the member to defragment after those in `results`. Changes nothing. Throws
 * etcd-quorum-at-risk and machine-disk-too-small.
 */
export const findNextToDefragment = async (
  access: EtcdAccess,
  always: boolean,
  results: readonly DefragmentResult[] = [],
): Promise<{ list: MemberList; member: EtcdMemberFacts; status: EtcdStatus } | undefined> => {
  const isDue = ({ member, status }: Voter): boolean => {
    if (!status) return false
    if (results.some((result) => result.member === member.name)) return false
    return always || isFragmented(status)
  }

  const list = await waitForMemberList(access, access.cluster.name, 10_000)
  const voters = await observeVoters(access, list)

  const [nextVoter] = voters.filter(isDue).sort((a, b) => Number(isLeader(a)) - Number(isLeader(b)))
  if (!nextVoter?.status) return undefined

  const { member, status } = nextVoter
  requireQuorumAmongOthers(access, voters, nextVoter)
  await requireDiskSpace(access, member, status)
  return { list, member, status }
}

const isLeader = ({ member, status }: Voter): boolean => status?.leaderId === member.id

const requireQuorumAmongOthers = (
  { cluster }: EtcdAccess,
  voters: readonly Voter[],
  target: Voter,
): void => {
  const memberCount = voters.length
  const healthyOtherCount = voters.filter(
    (voter) => voter !== target && isHealthyVoter(voter),
  ).length
  const quorum = quorumSize(memberCount)
  if (memberCount <= 1 || healthyOtherCount >= quorum) return
  if (isHealthyPair(cluster, memberCount, healthyOtherCount)) return

  const machine = target.member.name
  throw problemError(
    'etcd-quorum-at-risk',
    { machine, healthy: healthyOtherCount, members: memberCount, quorum },
    { machine },
  )
}

/**
 * Requires room for the second file that defragmentation writes, because a member stops if a full
 * disk keeps it from writing its log.
 */
const requireDiskSpace = async (
  access: EtcdAccess,
  member: EtcdMemberFacts,
  { dbSizeInUseBytes }: EtcdStatus,
): Promise<void> => {
  const machine = findMemberMachine(access, member)?.name
  if (!access.fleet || machine === undefined) return

  await requireSpace(access.fleet.machine(machine), {
    [etcdDataDir]: { bytes: dbSizeInUseBytes, reserveBytes },
  })
}

/** Returns the new size of the store. If the member is interrupted, it keeps its old file. */
const defragmentMember = async (
  access: EtcdAccess,
  list: MemberList,
  member: EtcdMemberFacts,
  { dbSizeBytes }: EtcdStatus,
): Promise<number> => {
  const newStatus = await queryMember(access, list, member, async (client) => {
    await client.defragment({ deadlineMs: storeDeadlineMs(dbSizeBytes) })
    return client.status({ deadlineMs: 5000 })
  })
  if (!newStatus) {
    throw problemError('etcd-not-defragmented', { member: member.name }, { machine: member.name })
  }

  return newStatus.dbSizeBytes
}
