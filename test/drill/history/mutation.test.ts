import { describe, expect, it } from 'vitest'
import { evaluateHistory } from '../../../src/drill/history/evaluate.js'
import type { Verdict } from '../../../src/drill/history/types.js'
import { mutations } from './support/mutations.js'
import { createMulberry32, simulate } from './support/simulate.js'

const maxSeeds = 120
/** How many histories each mutation is applied to. Some mutations do not fit every history. */
const historiesPerMutation = 40

/**
 * Cached verdicts of the unmutated histories, by seed and kind. Every mutation starts from the same
 * histories.
 */
const baselineVerdicts = new Map<string, string>()

/**
 * Verifies that the checker detects every kind of damage at every tested position, and reports no
 * undamaged history.
 */
describe('every mutation of a valid history is detected', () => {
  for (const { name, caughtBy, revisions, damage } of mutations) {
    it(name, () => {
      let mutatedCount = 0
      for (let seed = 1; seed <= maxSeeds && mutatedCount < historiesPerMutation; seed++) {
        const history = simulate({
          seed,
          operations: 150,
          clients: 4,
          registers: 2,
          revisions,
          lost: 0.06,
          refused: 0.06,
        })

        const random = createMulberry32(seed * 31)
        const cacheKey = `${seed} ${revisions}`
        if (!baselineVerdicts.has(cacheKey)) {
          baselineVerdicts.set(cacheKey, evaluateHistory(history).verdict)
        }
        expect(baselineVerdicts.get(cacheKey), `seed ${seed} before the damage`).not.toBe(
          'violated',
        )

        if (!damage(history, random)) continue

        mutatedCount++
        const verdict: Verdict = evaluateHistory(history)
        const violations = verdict.properties.filter((property) => property.verdict === 'violated')
        expect(
          violations
            .map((violation) => violation.property)
            .some((property) => caughtBy.includes(property)),
          `seed ${seed}: caught by [${violations.map((violation) => violation.property).join(', ')}] instead of [${caughtBy.join(', ')}]`,
        ).toBe(true)

        for (const violation of violations) {
          expect(violation.violations).toBeGreaterThan(0)
          expect(violation.witness?.says.length).toBeGreaterThan(20)
        }
      }

      expect(mutatedCount, 'histories in which this damage was possible').toBeGreaterThanOrEqual(30)
    })
  }
})

describe('the witness of a violation', () => {
  it('for a stale read contains the two contradicting operations', () => {
    const base = { client: 'c1', key: 'k/x', outcome: 'ok', endpoint: 'cp-1' } as const
    const verdict = evaluateHistory({
      operations: [
        { ...base, id: 'a', kind: 'create', value: 'v1', startMs: 0, endMs: 1, revision: 5 },
        {
          ...base,
          id: 'b',
          kind: 'update',
          value: 'v2',
          expectedRevision: 5,
          startMs: 2,
          endMs: 3,
          revision: 6,
        },
        { ...base, id: 'c', kind: 'read', observedValue: 'v2', startMs: 4, endMs: 5, revision: 6 },
        {
          ...base,
          id: 'd',
          client: 'c2',
          kind: 'read',
          observedValue: 'v1',
          startMs: 6,
          endMs: 7,
          revision: 5,
          endpoint: 'cp-3',
        },
      ],
      watches: [],
      finals: [],
      hashes: [],
    })

    const freshReads = verdict.properties.find((property) => property.property === 'reads-fresh')
    expect(freshReads?.witness?.operations.map((operation) => operation.id)).toEqual(['b', 'd'])
    expect(freshReads?.witness?.says).toBe(
      'Stale: first update b by c1 of k/x to "v2" if still at revision 5, 0.002 s to 0.003 s via cp-1, acknowledged at revision 6; then read d by c2 of k/x, 0.006 s to 0.007 s via cp-3, returned "v1" at revision 5, which showed k/x = "v1" of revision 5.',
    )
  })

  it('for a search is reduced to operations without a valid order', () => {
    const history = simulate({
      seed: 11,
      operations: 600,
      clients: 5,
      registers: 1,
      revisions: false,
      lost: 0.05,
      refused: 0,
    })

    const writes = history.operations.filter(
      (op) => op.key === 'k/r-0' && op.outcome === 'ok' && op.kind === 'update',
    )
    const [old, newer] = [writes[3], writes[20]]
    const read = history.operations.find(
      (op) => op.kind === 'read' && op.key === 'k/r-0' && op.startMs > (newer?.endMs ?? 0),
    )
    if (!old?.value || !newer || !read) throw new Error('the simulation has no suitable operations')

    read.observedValue = old.value
    const register = evaluateHistory(history).properties.find(
      (property) => property.property === 'register-linearizable',
    )

    expect(register?.verdict).toBe('violated')
    expect(register?.witness?.operations.length).toBeLessThanOrEqual(3)
    expect(register?.witness?.operations).toContain(read)
  })
})
