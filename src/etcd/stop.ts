import { until } from '../base/until.js'
import { etcdMachines, getTopology, quorumSize } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { problemError } from '../model/problem.js'
import { type EtcdAccess, retry } from './access.js'
import { handOverLeader } from './leader.js'
import { agreedMembers, isHealthy, isHealthyPair, memberAt, observeVoters } from './members.js'

/** A restarted member needs up to this long to catch up. */
const timeoutMs = 30_000
const pauseMs = 250

export interface ServingAccess extends EtcdAccess {
  /** Whether this cluster was in service before. If not, there is no quorum to protect. */
  inService(): Promise<boolean>
}

/**
 * Call this before every planned stop or restart of an etcd member, while no other member is being
 * stopped. Afterwards the other members have a quorum (else etcd-quorum-at-risk), and this member
 * is not the leader. Does nothing for a machine without a member.
 */
export const prepareToStop = async (access: ServingAccess, machine: string): Promise<void> => {
  const member = await requireOthers(access, machine)
  if (member) await handOverLeader(access, member)
}

/**
 * The same if the API server on the machine ends first, and then the member gets SIGTERM. While
 * etcd moves its leadership, the leader rejects the writes of its own clients, and their immediate
 * retries too. So if that API server is the only one that uses the member, the move is left to
 * etcd, which makes it on SIGTERM. It does not look at the health of the successor, so all members
 * must be fit to lead.
 */
export const prepareToStopAfterApiServer = async (
  access: ServingAccess,
  machine: string,
): Promise<void> => {
  const member = await requireOthers(access, machine)
  if (member && !(getTopology(access.cluster) === 'stacked' && (await canAllLead(access)))) {
    await handOverLeader(access, member)
  }
}

const canAllLead = async (access: EtcdAccess): Promise<boolean> => {
  const list = await agreedMembers(access)
  return (
    list !== undefined &&
    (await observeVoters(access, list)).every(
      (voter) => isHealthy(voter) && voter.status?.alarms.length === 0,
    )
  )
}

/**
 * Waits for machines that are joining, then requires that the other members have a quorum without
 * the one of this machine (else etcd-quorum-at-risk). Returns that member. Undefined if it may stop
 * at any time: it has no vote, or the cluster was never in service. `returns`: the member starts
 * again by itself.
 */
export const requireOthers = async (
  access: ServingAccess,
  machine: string,
  { returns = true } = {},
): Promise<EtcdMemberFacts | undefined> => {
  const machines = etcdMachines(access.cluster)
  const self = machines.find((candidate) => candidate.name === machine)
  if (!self || !(await access.inService())) return undefined

  const agreed = await agreedMembers(access)
  const own = agreed && memberAt(agreed.members, self)
  if (agreed && (!own || own.isLearner)) return undefined

  if (agreed) {
    await retry(access, machine, 'waiting for the members that join', async () => {
      const voters = (await agreedMembers(access))?.members.filter((member) => !member.isLearner)
      return voters && machines.every((one) => memberAt(voters, one)) ? true : undefined
    })
  }

  let left: Record<string, number> = {}

  const othersServe = async (): Promise<true | undefined> => {
    const list = await agreedMembers(access)
    const voters = list && (await observeVoters(access, list))
    const members = (voters ?? machines).length

    left = {
      healthy:
        voters?.filter((voter) => voter.member.id !== own?.id && isHealthy(voter)).length ?? 0,
      members,
      quorum: quorumSize(members),
    }

    if (returns && isHealthyPair(access.cluster, members, left.healthy ?? 0)) return true

    // A single member has no quorum to protect and may stop.
    return members === 1 || (left.healthy ?? 0) >= quorumSize(members) ? true : undefined
  }

  await until(
    { everyMs: pauseMs, withinMs: timeoutMs, signal: access.signal, clock: access.clock },
    othersServe,
    () => {
      throw problemError('etcd-quorum-at-risk', { machine, ...left }, { machine })
    },
  )

  return own
}
