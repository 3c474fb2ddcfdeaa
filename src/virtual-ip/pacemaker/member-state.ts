import type { Host } from '../changes.js'
import type { Member, Membership } from './membership.js'

/** One machine's view of the Corosync cluster. The lists are empty if its Corosync does not run. */
export interface MemberState<H extends Host = Host> extends Membership {
  host: H
  /** Digest of its Corosync authkey. */
  key: string | undefined
  /** Its configuration has changed since Corosync has read it. */
  isChanged: boolean
  isQuorate: boolean
  /** Services that do not run. */
  idle: string[]
  /** The nodes that Pacemaker knows, which can include some that Corosync no longer lists. */
  pacemakerNodes: { id: number; name: string | undefined }[]
}

/** Parses the output of `state` in guest/virtual-ip/pacemaker/member.sh. */
export const parseMemberState = <H extends Host>(host: H, text: string): MemberState<H> => {
  const captureAll = (pattern: RegExp): string[] =>
    [...text.matchAll(pattern)].map(([, value = '']) => value)

  const cmap = new Map(
    [...text.matchAll(/^(\S+) \(\w+\) = (.*)$/gm)].map(([, key = '', value = '']) => [key, value]),
  )

  const nodes = captureAll(/^(nodelist\.node\.\d+)\.nodeid /gm).map((node) => ({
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
    present: nodes.filter(({ hasJoined }) => hasJoined).map(({ member }) => member.address),
    key: captureAll(/^key (\w+)/gm)[0],
    isChanged: /^changed$/m.test(text),
    isQuorate: /^Quorate: +Yes/m.test(text),
    idle: captureAll(/^idle (\S+)$/gm),
    pacemakerNodes: captureAll(/<node (.*)>/g).map((node) => ({
      id: Number(/\bid="(\d+)"/.exec(node)?.[1]),
      name: /\buname="(.*?)"/.exec(node)?.[1],
    })),
  }
}

export const formatMemberList = (members: readonly Member[]): string =>
  members
    .map(({ name, address, votes }) => `${name} ${address} ${votes}`)
    .sort()
    .join()

/**
 * Picks the member whose view is authoritative: by quorum first, then by how many members it sees,
 * then by how many share its node list.
 */
export const findReferenceMember = <S extends MemberState>(states: readonly S[]): S | undefined => {
  const running = states.filter(({ present }) => present.length > 0)
  const countAgreeing = (state: S): number =>
    running.filter(({ listed }) => formatMemberList(listed) === formatMemberList(state.listed))
      .length

  return running.sort(
    (a, b) =>
      Number(b.isQuorate) - Number(a.isQuorate) ||
      b.present.length - a.present.length ||
      countAgreeing(b) - countAgreeing(a),
  )[0]
}
