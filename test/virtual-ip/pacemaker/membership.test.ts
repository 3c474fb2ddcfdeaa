import fc from 'fast-check'
import { expect, it } from 'vitest'
import { quorumSize } from '../../../src/model/cluster.js'
import {
  findNextMembershipMove,
  isSameCorosyncMember,
  type Member,
  type MemberIdentity,
  type Membership,
  type Move,
} from '../../../src/virtual-ip/pacemaker/membership.js'

const createMember = (n: number, octet = n): MemberIdentity => ({
  name: `lb-${n}`,
  address: `10.0.0.${octet}`,
})

const voters = (listed: readonly Member[]): string[] =>
  listed.filter(({ votes }) => votes > 0).map(({ address }) => address)

const isQuorate = ({ listed, present }: Membership): boolean =>
  voters(listed).filter((address) => present.includes(address)).length >=
  quorumSize(voters(listed).length)

const applyMove = ({ listed, present }: Membership, move: Move): Membership => {
  if (move.kind === 'list') return { listed: move.members, present }
  if (move.kind === 'start') {
    return { listed, present: [...present, ...move.members.map(({ address }) => address)] }
  }

  return {
    listed,
    present:
      move.kind === 'stop' ? present.filter((address) => address !== move.member.address) : present,
  }
}

/** Applies at most `limit` moves. Returns every state on the way, and the move that remains. */
const walk = (
  start: Membership,
  desired: readonly MemberIdentity[],
  unreachable: readonly string[] = [],
  limit = 200,
) => {
  const startable = desired
    .map(({ address }) => address)
    .filter((address) => !unreachable.includes(address))
  const states = [start]

  for (let state = start; ; ) {
    const move = findNextMembershipMove(state, desired, startable)
    if (!move || move.kind === 'stuck' || states.length > limit) return { states, state, move }
    state = applyMove(state, move)
    states.push(state)
  }
}

/**
 * Names and addresses come from small sets, so that successors with the same name or the same
 * address are frequent.
 */
const files = fc
  .uniqueArray(fc.tuple(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 0, max: 3 })), {
    minLength: 3,
    maxLength: 8,
    selector: ([n]) => n,
  })
  .map((entries) => entries.map(([n, moved]) => createMember(n, moved === 0 ? n + 1 : n)))
  .filter((members) => new Set(members.map(({ address }) => address)).size === members.length)

const addresses = fc
  .uniqueArray(fc.integer({ min: 1, max: 10 }), { maxLength: 3 })
  .map((octets) => octets.map((n) => `10.0.0.${n}`))

const runningMembership = (
  file: readonly MemberIdentity[],
  deadAddresses: readonly string[] = [],
): Membership => ({
  listed: file.map((member) => ({ ...member, votes: 1 })),
  present: file.map(({ address }) => address).filter((address) => !deadAddresses.includes(address)),
})

it('no move loses the quorum or changes two votes, also with dead machines, after a kill and with another file', () => {
  const commands = fc.array(fc.record({ file: files, moves: fc.nat(20) }), {
    minLength: 1,
    maxLength: 3,
  })

  const property = fc.property(
    files,
    addresses,
    commands,
    (initialMembers, deadAddresses, runs) => {
      let current = runningMembership(initialMembers, deadAddresses)
      for (const { file, moves } of runs) {
        const { states, state } = walk(current, file, deadAddresses, moves)
        for (const [i, next] of states.slice(1).entries()) {
          const before = states[i]
          if (isQuorate(before)) expect(isQuorate(next)).toBe(true)

          const [votersBefore, votersAfter] = [voters(before.listed), voters(next.listed)]
          expect(
            [
              ...votersBefore.filter((address) => !votersAfter.includes(address)),
              ...votersAfter.filter((address) => !votersBefore.includes(address)),
            ].length,
          ).toBeLessThan(2)

          // The higher quorum can count before the new vote does.
          if (votersAfter.length > votersBefore.length && votersBefore.length > 1) {
            expect(
              isQuorate({
                listed: next.listed,
                present: before.present.filter((address) => votersBefore.includes(address)),
              }),
            ).toBe(true)
          }

          for (const key of ['name', 'address']) {
            expect(new Set(next.listed.map((member) => member[key])).size).toBe(next.listed.length)
          }
        }

        current = state
      }
    },
  )

  fc.assert(property, { seed: 1, numRuns: 400 })
})

it('the moves end with the balancers of the file, if two running members stay', () => {
  const property = fc.property(
    files,
    addresses,
    files,
    (initialMembers, deadAddresses, desired) => {
      const start = runningMembership(initialMembers, deadAddresses)
      fc.pre(
        initialMembers.filter(
          (member) =>
            start.present.includes(member.address) &&
            desired.some((other) => isSameCorosyncMember(member, other)),
        ).length >= 2,
      )

      const { state, move } = walk(start, desired)
      expect(move).toBeUndefined()
      expect(new Set(state.listed)).toEqual(new Set(runningMembership(desired).listed))
      expect(new Set(state.present)).toEqual(new Set(runningMembership(desired).present))
    },
  )

  fc.assert(property, { seed: 1, numRuns: 500 })
})

const threeMembers = [1, 2, 3].map((n) => createMember(n))

it('a dead member leaves the list before its successor with the same name enters it', () => {
  const { states } = walk(runningMembership(threeMembers, ['10.0.0.3']), [
    createMember(1),
    createMember(2),
    createMember(3, 4),
  ])
  const summaries = states.map(
    ({ listed, present }) => `${listed.map(({ votes }) => votes).join('')} ${present.length}`,
  )

  expect(summaries).toEqual(['111 2', '11 2', '110 2', '110 3', '111 3'])
})

it('the last of three members gets a quorum again when the two dead ones are replaced', () => {
  const { state } = walk(
    runningMembership(threeMembers, ['10.0.0.2', '10.0.0.3']),
    [1, 4, 5].map((n) => createMember(n)),
  )

  expect(voters(state.listed)).toEqual(['10.0.0.1', '10.0.0.4', '10.0.0.5'])
})

it('a running member does not leave while the quorum needs it', () => {
  const { states, move } = walk(
    runningMembership(threeMembers, ['10.0.0.2']),
    threeMembers.slice(0, 2),
    ['10.0.0.2'],
  )
  expect([states.length, move]).toEqual([
    1,
    { kind: 'stuck', reason: 'without lb-3, only 1 of 3 members would vote' },
  ])
})
