// Protects the quorum and avoids an election before an etcd member is stopped or restarted.

import { isConnectionRefused } from '../base/describe-error.js'
import { until } from '../base/until.js'
import { etcdMachines, getTopology, quorumSize } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { problemError } from '../model/problem.js'
import { type EtcdAccess, retryEtcdOperation } from './access.js'
import { transferEtcdLeadership } from './leader.js'
import {
  findMachineMember,
  isHealthyPair,
  isHealthyVoter,
  observeVoters,
  readMemberList,
} from './members.js'

/** A restarted member needs up to this long to catch up. */
const timeoutMs = 30_000
const pollIntervalMs = 250

export interface ServingAccess extends EtcdAccess {
  /** Whether this cluster was in service before. If not, there is no quorum to protect. */
  inService(): Promise<boolean>
}

/**
 * Call this before every planned stop or restart of an etcd member, while no other member is being
 * stopped. Afterwards the other members have a quorum (else etcd-quorum-at-risk), and this member
 * is not the leader. Does nothing for a machine without a member.
 */
export const prepareToStopMember = async (
  access: ServingAccess,
  machine: string,
): Promise<void> => {
  const member = await requireQuorumWithoutMember(access, machine)
  if (member) await transferEtcdLeadership(access, member)
}

/**
 * Like `prepareToStopMember`, for a machine whose API server stops before the member gets SIGTERM.
 * During a leadership transfer, the leader rejects the writes of its own clients, and their
 * immediate retries too. So if that API server is the member's only client, the transfer is left to
 * etcd, which performs it on SIGTERM. etcd does not check the successor's health, so all members
 * must be fit to lead.
 */
export const prepareToStopAfterApiServer = async (
  access: ServingAccess,
  machine: string,
): Promise<void> => {
  const member = await requireQuorumWithoutMember(access, machine)
  if (!member) return

  const isStacked = getTopology(access.cluster) === 'stacked'
  const canLeaveTransferToEtcd = isStacked && (await canAllLead(access))
  if (!canLeaveTransferToEtcd) await transferEtcdLeadership(access, member)
}

const canAllLead = async (access: EtcdAccess): Promise<boolean> => {
  const list = await readMemberList(access)
  if (!list) return false

  const voters = await observeVoters(access, list)
  return voters.every((voter) => isHealthyVoter(voter) && voter.status?.alarms.length === 0)
}

/** A member that is only slow or cut off may still vote, so only a closed port counts. */
const isMemberStopped = async ({ etcd }: EtcdAccess, machine: string): Promise<boolean> => {
  const client = etcd.find((member) => member.machine === machine)?.client
  if (!client) return false

  return client.status({ deadlineMs: 2000 }).then(() => false, isConnectionRefused)
}

/** Waits until every etcd machine in the cluster file has a voting member. */
const waitForJoiningMembers = (access: EtcdAccess, machine: string): Promise<true> =>
  retryEtcdOperation(access, machine, 'waiting for the members that join', async () => {
    const list = await readMemberList(access)
    if (!list) return undefined

    const voters = list.members.filter((member) => !member.isLearner)
    const haveAllJoined = etcdMachines(access.cluster).every((spec) =>
      findMachineMember(voters, spec),
    )
    return haveAllJoined ? true : undefined
  })

/**
 * Waits for joining members, then requires a quorum without this machine's member (else
 * etcd-quorum-at-risk). Returns that member, or undefined if it may stop at any time: it has no
 * vote, or the cluster was never in service. `returns` says that the member restarts by itself.
 */
export const requireQuorumWithoutMember = async (
  access: ServingAccess,
  machine: string,
  { returns: willRestart = true } = {},
): Promise<EtcdMemberFacts | undefined> => {
  const machines = etcdMachines(access.cluster)
  const spec = machines.find(({ name }) => name === machine)
  if (!spec) return undefined
  if (!(await access.inService())) return undefined

  const initialList = await readMemberList(access)

  // Without a quorum, restarting a stopped member loses nothing, and may be the repair.
  if (!initialList && willRestart && (await isMemberStopped(access, machine))) return undefined

  const member = initialList && findMachineMember(initialList.members, spec)
  if (initialList) {
    if (!member || member.isLearner) return undefined
    await waitForJoiningMembers(access, machine)
  }

  let lastCounts = { healthy: 0, members: machines.length, quorum: quorumSize(machines.length) }

  const isSafeToStop = async (): Promise<true | undefined> => {
    const list = await readMemberList(access)
    const voters = list && (await observeVoters(access, list))
    const otherVoters = (voters ?? []).filter((voter) => voter.member.id !== member?.id)

    const healthyOtherCount = otherVoters.filter(isHealthyVoter).length
    const memberCount = (voters ?? machines).length
    const quorum = quorumSize(memberCount)
    lastCounts = { healthy: healthyOtherCount, members: memberCount, quorum }

    // A single member has no quorum to protect.
    if (memberCount === 1) return true
    if (willRestart && isHealthyPair(access.cluster, memberCount, healthyOtherCount)) return true
    return healthyOtherCount >= quorum ? true : undefined
  }

  await until(
    {
      waitsFor: `etcd to have a quorum without ${machine}`,
      everyMs: pollIntervalMs,
      withinMs: timeoutMs,
      signal: access.signal,
      clock: access.clock,
    },
    isSafeToStop,
    () => {
      throw problemError('etcd-quorum-at-risk', { machine, ...lastCounts }, { machine })
    },
  )

  return member
}
