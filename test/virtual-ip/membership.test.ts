import fc from 'fast-check'
import { expect, it } from 'vitest'
import { quorumSize } from '../../src/model/cluster.js'
import {
  findNextMembershipMove,
  isSameCorosyncMember,
  type Member,
  type MemberIdentity,
  type Membership,
  type Move,
} from '../../src/virtual-ip/pacemaker/membership.js'

const named = (n: number, at = n): MemberIdentity => ({ name: `lb-${n}`, address: `10.0.0.${at}` })

const voters = (listed: readonly Member[]): string[] =>
  listed.filter(({ votes }) => votes > 0).map(({ address }) => address)

const isQuorate = ({ listed, present }: Membership): boolean =>
  voters(listed).filter((address) => present.includes(address)).length >=
  quorumSize(voters(listed).length)

const after = ({ listed, present }: Membership, move: Move): Membership => {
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

/** The states on the way, at most `limit` moves far, and the move that is left. */
const walk = (
  start: Membership,
  desired: readonly MemberIdentity[],
  silent: readonly string[] = [],
  limit = 200,
) => {
  const startable = desired
    .map(({ address }) => address)
    .filter((address) => !silent.includes(address))
  const states = [start]

  for (let state = start; ; ) {
    const move = findNextMembershipMove(state, desired, startable)
    if (!move || move.kind === 'stuck' || states.length > limit) return { states, state, move }
    state = after(state, move)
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
  .map((all) => all.map(([n, moved]) => named(n, moved === 0 ? n + 1 : n)))
  .filter((all) => new Set(all.map(({ address }) => address)).size === all.length)

const addresses = fc
  .uniqueArray(fc.integer({ min: 1, max: 10 }), { maxLength: 3 })
  .map((all) => all.map((n) => `10.0.0.${n}`))

const running = (file: readonly MemberIdentity[], dead: readonly string[] = []): Membership => ({
  listed: file.map((one) => ({ ...one, votes: 1 })),
  present: file.map(({ address }) => address).filter((address) => !dead.includes(address)),
})

it('no move loses the quorum or changes two votes, also with dead machines, after a kill and with another file', () => {
  const commands = fc.array(fc.record({ file: files, moves: fc.nat(20) }), {
    minLength: 1,
    maxLength: 3,
  })

  const property = fc.property(files, addresses, commands, (first, dead, all) => {
    let now = running(first, dead)
    for (const { file, moves } of all) {
      const { states, state } = walk(now, file, dead, moves)
      for (const [i, next] of states.slice(1).entries()) {
        const before = states[i]
        if (isQuorate(before)) expect(isQuorate(next)).toBe(true)

        const [a, b] = [voters(before.listed), voters(next.listed)]
        expect(
          [...a.filter((one) => !b.includes(one)), ...b.filter((one) => !a.includes(one))].length,
        ).toBeLessThan(2)

        // The higher quorum can count before the new vote does.
        if (b.length > a.length && a.length > 1) {
          expect(
            isQuorate({
              listed: next.listed,
              present: before.present.filter((one) => a.includes(one)),
            }),
          ).toBe(true)
        }

        for (const key of ['name', 'address']) {
          expect(new Set(next.listed.map((one) => one[key])).size).toBe(next.listed.length)
        }
      }

      now = state
    }
  })

  fc.assert(property, { seed: 1, numRuns: 400 })
})

it('the moves end with the balancers of the file, if two running members stay', () => {
  const property = fc.property(files, addresses, files, (first, dead, desired) => {
    const start = running(first, dead)
    fc.pre(
      first.filter(
        (one) =>
          start.present.includes(one.address) &&
          desired.some((other) => isSameCorosyncMember(one, other)),
      ).length >= 2,
    )

    const { state, move } = walk(start, desired)
    expect(move).toBeUndefined()
    expect(new Set(state.listed)).toEqual(new Set(running(desired).listed))
    expect(new Set(state.present)).toEqual(new Set(running(desired).present))
  })

  fc.assert(property, { seed: 1, numRuns: 500 })
})

const three = [1, 2, 3].map((n) => named(n))

it('a dead member leaves the list before its successor with the same name enters it', () => {
  const { states } = walk(running(three, ['10.0.0.3']), [named(1), named(2), named(3, 4)])
  const shown = states.map(
    ({ listed, present }) => `${listed.map(({ votes }) => votes).join('')} ${present.length}`,
  )

  expect(shown).toEqual(['111 2', '11 2', '110 2', '110 3', '111 3'])
})

it('the last of three members gets a quorum again when the two dead ones are replaced', () => {
  const { state } = walk(
    running(three, ['10.0.0.2', '10.0.0.3']),
    [1, 4, 5].map((n) => named(n)),
  )

  expect(voters(state.listed)).toEqual(['10.0.0.1', '10.0.0.4', '10.0.0.5'])
})

it('a running member does not leave while the quorum needs it', () => {
  const { states, move } = walk(running(three, ['10.0.0.2']), three.slice(0, 2), ['10.0.0.2'])
  expect([states.length, move]).toEqual([
    1,
    { kind: 'stuck', reason: 'without lb-3, only 1 of 3 members would vote' },
  ])
})
