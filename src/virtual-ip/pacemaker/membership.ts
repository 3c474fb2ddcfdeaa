import { quorumSize } from '../../model/cluster.js'

export interface Named {
  name: string
  address: string
}

/**
 * An entry in Corosync's list. A new member has no vote until it runs, so it can neither cost the
 * quorum nor form a second one.
 */
export interface Member extends Named {
  votes: number
}

/** What the running members agree on. */
export interface Membership {
  listed: readonly Member[]
  /** Addresses of the members that have joined. */
  present: readonly string[]
}

/** `list`: all present members get this list. `stuck`: the next move would cost the quorum. */
export type Move =
  | { kind: 'list'; members: Member[]; reason: string }
  | { kind: 'start'; members: Member[]; reason: string }
  | { kind: 'stop'; member: Member; reason: string }
  | { kind: 'stuck'; reason: string }

export const isSame = (a: Named, b: Named): boolean => a.name === b.name && a.address === b.address

/**
 * The next move towards a list in which exactly `desired` vote. Undefined if nothing more can be
 * done. `startable`: addresses of the wanted machines that respond. Each move changes one vote at
 * most. So the majorities of two consecutive lists overlap, also if only some members have got the
 * second one.
 */
export const nextMove = (
  { listed, present }: Membership,
  desired: readonly Named[],
  startable: readonly string[],
): Move | undefined => {
  const isDesired = (member: Member): boolean => desired.some((one) => isSame(one, member))
  const isPresent = ({ address }: Named): boolean => present.includes(address)
  const voters = listed.filter(({ votes }) => votes > 0)
  const votes = voters.filter(isPresent).length

  // First, because it lowers the quorum, and its successor may need its name or address.
  const gone = listed.find((one) => !isDesired(one) && !isPresent(one))
  if (gone) {
    return {
      kind: 'list',
      members: listed.filter((one) => one !== gone),
      reason: `${gone.name} at ${gone.address} is still a member`,
    }
  }

  const idle = listed.filter(
    (one) => isDesired(one) && !isPresent(one) && startable.includes(one.address),
  )
  if (idle.length > 0) {
    return {
      kind: 'start',
      members: idle,
      reason: `${idle.map(({ name }) => name).join(' and ')} not joined yet`,
    }
  }

  const isFree = (one: Named): boolean =>
    !listed.some(({ name, address }) => name === one.name || address === one.address)

  const added = desired.filter((one) => isFree(one) && startable.includes(one.address))
  if (added.length > 0) {
    const members = [...listed, ...added.map(({ name, address }) => ({ name, address, votes: 0 }))]
    return {
      kind: 'list',
      members,
      reason: `${added.map(({ name }) => name).join(' and ')} not among the members yet`,
    }
  }

  const learner = listed.find((one) => one.votes === 0 && isDesired(one) && isPresent(one))
  // Corosync can count the higher quorum a moment before the new vote. A single voter cannot avoid
  // that.
  if (learner && (votes >= quorumSize(voters.length + 1) || voters.length === 1)) {
    const members = listed.map((one) => (one === learner ? { ...one, votes: 1 } : one))
    return { kind: 'list', members, reason: `${learner.name} has no vote yet` }
  }

  const leaving = listed.find((one) => !isDesired(one))
  if (!leaving) return undefined

  return leaving.votes === 0 || votes - 1 >= quorumSize(voters.length)
    ? { kind: 'stop', member: leaving, reason: `${leaving.name} is still a member` }
    : {
        kind: 'stuck',
        reason: `without ${leaving.name}, only ${votes - 1} of ${voters.length} members would vote`,
      }
}
