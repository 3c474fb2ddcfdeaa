import type { EtcdStatus } from '../client/etcd.js'
import { requireSpace } from '../machine/free-space.js'
import { quorumSize } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { problemError } from '../model/problem.js'
import { leastFree, reserveBytes } from '../render/defragment.js'
import { etcdDataDir } from '../render/etcd.js'
import { type EtcdAccess, retry } from './access.js'
import { handOverLeader } from './leader.js'
import {
  agreedMembers,
  isHealthy,
  isHealthyPair,
  type MemberList,
  machineOf,
  observeVoters,
  queryMember,
  type Voter,
} from './members.js'
import { storeDeadlineMs } from './whole-store.js'

/** Whether defragmenting a member is worthwhile. */
export const isFragmented = ({
  dbSizeBytes,
  dbSizeInUseBytes,
}: Pick<EtcdStatus, 'dbSizeBytes' | 'dbSizeInUseBytes'>): boolean => {
  const free = dbSizeBytes - dbSizeInUseBytes
  return free >= leastFree.bytes && free * 100 >= leastFree.percent * dbSizeBytes
}

export interface Defragmented {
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
): Promise<Defragmented[]> => {
  const done: Defragmented[] = []
  for (;;) {
    access.signal?.throwIfAborted()
    const list = await retry(
      access,
      access.cluster.name,
      'reading the member list',
      () => agreedMembers(access),
      10_000,
    )

    const voters = await observeVoters(access, list)
    const [next] = voters
      .filter(
        ({ member, status }) =>
          status &&
          (always || isFragmented(status)) &&
          !done.some((one) => one.member === member.name),
      )
      .sort((a, b) => Number(leads(a)) - Number(leads(b)))

    if (!next?.status) return done

    const { member, status } = next
    const healthy = voters.filter((voter) => voter !== next && isHealthy(voter)).length
    const quorum = quorumSize(voters.length)
    if (
      voters.length > 1 &&
      healthy < quorum &&
      !isHealthyPair(access.cluster, voters.length, healthy)
    ) {
      throw problemError(
        'etcd-quorum-at-risk',
        { machine: member.name, healthy, members: voters.length, quorum },
        { machine: member.name },
      )
    }

    await requireRoom(access, member, status)
    await handOverLeader(access, member)

    const toBytes = await rewrite(access, list, member, status)
    done.push({ member: member.name, fromBytes: status.dbSizeBytes, toBytes })
  }
}

const leads = ({ member, status }: Voter): boolean => status?.leaderId === member.id

/**
 * Defragmentation writes a second file. A member that cannot write its log because the disk is full
 * stops.
 */
const requireRoom = async (
  access: EtcdAccess,
  member: EtcdMemberFacts,
  { dbSizeInUseBytes }: EtcdStatus,
): Promise<void> => {
  const machine = machineOf(access, member)?.name
  if (!access.fleet || machine === undefined) return

  await requireSpace(access.fleet.machine(machine), {
    [etcdDataDir]: { bytes: dbSizeInUseBytes, reserveBytes },
  })
}

/** Returns the new size of the store. If the member is interrupted, it keeps its old file. */
const rewrite = async (
  access: EtcdAccess,
  list: MemberList,
  member: EtcdMemberFacts,
  { dbSizeBytes }: EtcdStatus,
): Promise<number> => {
  const after = await queryMember(access, list, member, async (client) => {
    await client.defragment({ deadlineMs: storeDeadlineMs(dbSizeBytes) })
    return client.status({ deadlineMs: 5000 })
  })
  if (!after) {
    throw problemError('etcd-not-defragmented', { member: member.name }, { machine: member.name })
  }

  return after.dbSizeBytes
}
