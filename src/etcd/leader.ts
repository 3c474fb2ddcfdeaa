import { describeError } from '../base/reason.js'
import { until } from '../base/until.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { problemError } from '../model/problem.js'
import type { EtcdAccess, MemberClient } from './access.js'
import { agreedMembers, isHealthy, observeVoters, queryMember, type Voter } from './members.js'

/** etcd transfers the leadership within about 50 ms. The rest is for followers that reject it. */
const timeoutMs = 15_000
const pauseMs = 50

/**
 * Ids of the followers that can become leader, best first: without an alarm, then by the length of
 * their log.
 */
const successors = (voters: readonly Voter[], leaderId: string): string[] => {
  // Every member reports the alarms of all members.
  const alarms = ({ member, status }: Voter): number =>
    status?.alarms.filter((alarm) => alarm.memberId === member.id).length ?? 0

  const index = ({ status }: Voter): number => status?.raftIndex ?? 0
  return voters
    .filter((voter) => voter.member.id !== leaderId && isHealthy(voter))
    .sort((a, b) => alarms(a) - alarms(b) || index(b) - index(a))
    .map((voter) => voter.member.id)
}

/**
 * Moves the etcd leadership away from a member, so that stopping or removing it causes no election.
 * Does nothing if the member is not the leader, or is the only one. Throws etcd-leader-not-moved if
 * it is still the leader after 15 s.
 */
export const handOverLeader = async (
  access: EtcdAccess,
  member: EtcdMemberFacts,
): Promise<void> => {
  let attempts = 0
  let reason = 'no healthy follower'

  const isElsewhere = async (): Promise<true | undefined> => {
    const list = await agreedMembers(access)
    if (!list) return undefined

    const voters = await observeVoters(access, list)
    // The leader may miss one question because it is busy. The others report a new leader soon
    // after it has failed.
    const own = voters.find((voter) => voter.member.id === member.id)
    const leaderId = own && (own.status ?? voters.find((voter) => voter.status)?.status)?.leaderId

    // Without a leader, an election is in progress, and this member may win it.
    if (
      leaderId === undefined ||
      voters.length === 1 ||
      (leaderId !== '0' && leaderId !== member.id)
    ) {
      return true
    }

    const candidates = successors(voters, member.id)
    const next = candidates[attempts++ % candidates.length]
    if (next === undefined) return undefined

    const move = (client: MemberClient): Promise<string> =>
      client.moveLeader(next, { deadlineMs: 3000 }).then(() => '', describeError)

    reason = (await queryMember(access, list, member, move)) || reason
    return undefined
  }

  await until(
    { everyMs: pauseMs, withinMs: timeoutMs, signal: access.signal, clock: access.clock },
    isElsewhere,
    () => {
      throw problemError(
        'etcd-leader-not-moved',
        { member: member.name, reason, seconds: timeoutMs / 1000 },
        { machine: member.name },
      )
    },
  )
}
