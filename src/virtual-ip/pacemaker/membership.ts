// Decides how to add and remove Corosync members, one change ("move") at a time, without losing the
// quorum. Does no I/O: members.ts carries the changes out.

import { quorumSize } from '../../model/cluster.js'

export interface MemberIdentity {
  name: string
  address: string
}

/**
 * An entry in Corosync's list. A new member has no vote until it runs, so it can neither cost the
 * quorum nor form a second one.
 */
export interface Member extends MemberIdentity {
  votes: number
}

/** What the running members agree on. */
export interface Membership {
  /** The `nodelist` of corosync.conf. */
  listed: readonly Member[]
  /** Addresses of the members that have joined. */
  present: readonly string[]
}

/**
 * One membership change. `list`: all joined members get this node list. `stuck`: any further change
 * would lose the quorum.
 */
export type Move =
  | { kind: 'list'; members: Member[]; reason: string }
  | { kind: 'start'; members: Member[]; reason: string }
  | { kind: 'stop'; member: Member; reason: string }
  | { kind: 'stuck'; reason: string }

export const isSameCorosyncMember = (a: MemberIdentity, b: MemberIdentity): boolean =>
  a.name === b.name && a.address === b.address

/**
 * The next move towards a list in which exactly `desired` vote. Undefined if nothing more can be
 * done. `startable`: addresses of the desired machines that respond. Each move changes one vote at
 * most. So the majorities of two consecutive lists overlap, also if only some members have got the
 * second one.
 */
export const findNextMembershipMove = (
  { listed, present }: Membership,
  desired: readonly MemberIdentity[],
  startable: readonly string[],
): Move | undefined => {
  const isDesired = (member: Member): boolean =>
    desired.some((other) => isSameCorosyncMember(other, member))
  const isPresent = ({ address }: MemberIdentity): boolean => present.includes(address)
  const voters = listed.filter(({ votes }) => votes > 0)
  const presentVotes = voters.filter(isPresent).length

  // Departed members are removed first: that lowers the quorum, and a successor may need their name
  // or address.
  const departedMember = listed.find((member) => !isDesired(member) && !isPresent(member))
  if (departedMember) {
    return {
      kind: 'list',
      members: listed.filter((member) => member !== departedMember),
      reason: `${departedMember.name} at ${departedMember.address} is still a member`,
    }
  }

  const idleMembers = listed.filter(
    (member) => isDesired(member) && !isPresent(member) && startable.includes(member.address),
  )
  if (idleMembers.length > 0) {
    return {
      kind: 'start',
      members: idleMembers,
      reason: `${idleMembers.map(({ name }) => name).join(' and ')} not joined yet`,
    }
  }

  const isFree = (member: MemberIdentity): boolean =>
    !listed.some(({ name, address }) => name === member.name || address === member.address)

  const newMembers = desired.filter(
    (member) => isFree(member) && startable.includes(member.address),
  )
  if (newMembers.length > 0) {
    const members = [
      ...listed,
      ...newMembers.map(({ name, address }) => ({ name, address, votes: 0 })),
    ]
    return {
      kind: 'list',
      members,
      reason: `${newMembers.map(({ name }) => name).join(' and ')} not among the members yet`,
    }
  }

  const learner = listed.find(
    (member) => member.votes === 0 && isDesired(member) && isPresent(member),
  )
  // Corosync can raise the quorum a moment before it counts the new vote, so promote only if the
  // existing votes reach the higher quorum. A single voter never can, and is exempt.
  if (learner && (presentVotes >= quorumSize(voters.length + 1) || voters.length === 1)) {
    const members = listed.map((member) => (member === learner ? { ...member, votes: 1 } : member))
    return { kind: 'list', members, reason: `${learner.name} has no vote yet` }
  }

  const leaving = listed.find((member) => !isDesired(member))
  if (!leaving) return undefined

  const keepsQuorum = leaving.votes === 0 || presentVotes - 1 >= quorumSize(voters.length)
  if (keepsQuorum) {
    return { kind: 'stop', member: leaving, reason: `${leaving.name} is still a member` }
  }

  return {
    kind: 'stuck',
    reason: `without ${leaving.name}, only ${presentVotes - 1} of ${voters.length} members would vote`,
  }
}
