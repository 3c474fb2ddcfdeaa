import type { Host } from '../changes.js'
import type { Member, Membership } from './membership.js'

/** What one machine knows. The lists are empty if its Corosync does not run. */
export interface MemberState<H extends Host = Host> extends Membership {
  host: H
  /** Digest of its key. */
  key: string | undefined
  /** Its configuration has changed since Corosync has read it. */
  isChanged: boolean
  isQuorate: boolean
  /** Services that do not run. */
  idle: string[]
  /** The nodes that Pacemaker remembers. */
  remembered: { id: number; name: string | undefined }[]
}

/** Parses the output of `state` in guest/virtual-ip/pacemaker/member.sh. */
export const parseMemberState = <H extends Host>(host: H, text: string): MemberState<H> => {
  const all = (pattern: RegExp): string[] =>
    [...text.matchAll(pattern)].map(([, value = '']) => value)

  const cmap = new Map(
    [...text.matchAll(/^(\S+) \(\w+\) = (.*)$/gm)].map(([, key = '', value = '']) => [key, value]),
  )

  const nodes = all(/^(nodelist\.node\.\d+)\.nodeid /gm).map((node) => ({
    member: {
      name: cmap.get(`${node}.name`) ?? '',
      address: cmap.get(`${node}.ring0_addr`) ?? '',
      votes: Number(cmap.get(`${node}.quorum_votes`) ?? 1),
    },
    hasJoined: cmap.get(`runtime.members.${cmap.get(`${node}.nodeid`)}.status`) === 'joined',
  }))

  return {
    host,
    listed: nodes.map(({ member }) => member),
    present: nodes.flatMap(({ member, hasJoined }) => (hasJoined ? [member.address] : [])),
    key: all(/^key (\w+)/gm)[0],
    isChanged: /^changed$/m.test(text),
    isQuorate: /^Quorate: +Yes/m.test(text),
    idle: all(/^idle (\S+)$/gm),
    remembered: all(/<node (.*)>/g).map((node) => ({
      id: Number(/\bid="(\d+)"/.exec(node)?.[1]),
      name: /\buname="(.*?)"/.exec(node)?.[1],
    })),
  }
}

export const listText = (members: readonly Member[]): string =>
  members
    .map(({ name, address, votes }) => `${name} ${address} ${votes}`)
    .sort()
    .join()

/**
 * The member whose view counts: one with a quorum, then one that sees the most members, then one
 * with the most common list.
 */
export const referenceOf = <S extends MemberState>(states: readonly S[]): S | undefined => {
  const running = states.filter(({ present }) => present.length > 0)
  const agreeing = (one: S): number =>
    running.filter(({ listed }) => listText(listed) === listText(one.listed)).length

  return running.sort(
    (a, b) =>
      Number(b.isQuorate) - Number(a.isQuorate) ||
      b.present.length - a.present.length ||
      agreeing(b) - agreeing(a),
  )[0]
}
