import { describeError } from '../base/describe-error.js'
import { until } from '../base/until.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { problemError } from '../model/problem.js'
import type { EtcdAccess, MemberClient } from './access.js'
import {
  isHealthyVoter,
  observeVoters,
  queryMember,
  readMemberList,
  type Voter,
} from './members.js'

/** A transfer takes about 50 ms. The rest of the timeout allows for followers that reject it. */
const timeoutMs = 15_000
const retryIntervalMs = 50

/**
 * Ids of the followers that can become leader, best first: without an alarm, then by the length of
 * their log.
 */
const rankSuccessors = (voters: readonly Voter[], leaderId: string): string[] => {
  // Every member reports the alarms of all members, so only its own are counted.
  const countAlarms = ({ member, status }: Voter): number =>
    status?.alarms.filter((alarm) => alarm.memberId === member.id).length ?? 0

  const getRaftIndex = ({ status }: Voter): number => status?.raftIndex ?? 0
  return voters
    .filter((voter) => voter.member.id !== leaderId && isHealthyVoter(voter))
    .sort((a, b) => countAlarms(a) - countAlarms(b) || getRaftIndex(b) - getRaftIndex(a))
    .map((voter) => voter.member.id)
}

/** Whether the member is the leader, or could be about to become it. */
const mayBeLeader = (member: EtcdMemberFacts, voters: readonly Voter[]): boolean => {
  const voter = voters.find((candidate) => candidate.member.id === member.id)
  if (!voter) return false

  // A busy leader may miss a status request, so another member's status is used instead. If the
  // leader has really failed, the others soon report a new one.
  const status = voter.status ?? voters.find((other) => other.status)?.status

  // Without a leader, an election is in progress, and this member may win it.
  const isElectionRunning = status?.leaderId === '0'
  return isElectionRunning || status?.leaderId === member.id
}

/**
 * Moves the etcd leadership away from a member, so that stopping or removing it causes no election.
 * Does nothing if the member is not the leader, or is the only one. Throws etcd-leader-not-moved if
 * it is still the leader after 15 s.
 */
export const transferEtcdLeadership = async (
  access: EtcdAccess,
  member: EtcdMemberFacts,
): Promise<void> => {
  let attempts = 0
  let reason = 'no healthy follower'

  const tryTransfer = async (): Promise<true | undefined> => {
    const list = await readMemberList(access)
    if (!list) return undefined

    const voters = await observeVoters(access, list)
    if (voters.length === 1 || !mayBeLeader(member, voters)) return true

    const candidates = rankSuccessors(voters, member.id)
    const successorId = candidates[attempts % candidates.length]
    attempts++
    if (successorId === undefined) return undefined

    const moveLeader = (client: MemberClient): Promise<string> =>
      client.moveLeader(successorId, { deadlineMs: 3000 }).then(() => '', describeError)

    const errorMessage = await queryMember(access, list, member, moveLeader)
    if (errorMessage) reason = errorMessage
    return undefined
  }

  await until(
    {
      waitsFor: `the etcd member ${member.name} to hand over the leadership`,
      everyMs: retryIntervalMs,
      withinMs: timeoutMs,
      signal: access.signal,
      clock: access.clock,
    },
    tryTransfer,
    () => {
      throw problemError(
        'etcd-leader-not-moved',
        { member: member.name, reason, seconds: timeoutMs / 1000 },
        { machine: member.name },
      )
    },
  )
}
