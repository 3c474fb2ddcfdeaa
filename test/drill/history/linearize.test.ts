import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  type RegisterOperation,
  searchLinearization,
} from '../../../src/drill/history/checks/linearize.js'
import { shrinkCounterexample } from '../../../src/drill/history/checks/shrink.js'

/**
 * Brute-force reference. A history is linearizable if some subset that contains all completed
 * operations has an order that respects real time and gives each operation the value it requires.
 */
const isLinearizable = (ops: readonly RegisterOperation[]): boolean => {
  const used = ops.map(() => false)
  const isPending = (index: number): boolean => ops[index]?.endMs === Number.POSITIVE_INFINITY

  const search = (state: number): boolean => {
    if (ops.every((_, i) => used[i] || isPending(i))) return true

    for (const [i, op] of ops.entries()) {
      if (used[i] || (op.requires !== undefined && op.requires !== state)) continue
      if (ops.some((other, j) => !used[j] && j !== i && other.endMs < op.startMs)) continue

      used[i] = true
      const hasOrder = search(op.writes ?? state)
      used[i] = false
      if (hasOrder) return true
    }

    return false
  }

  return search(0)
}

const operation = fc
  .record({
    startMs: fc.integer({ min: 0, max: 12 }),
    durationMs: fc.integer({ min: 1, max: 8 }),
    open: fc.constantFrom(false, false, false, true),
    kind: fc.constantFrom('read', 'write', 'swap', 'delete', 'create'),
    value: fc.integer({ min: 0, max: 3 }),
    other: fc.integer({ min: 1, max: 3 }),
  })
  .map(({ startMs, durationMs, open, kind, value, other }): RegisterOperation => {
    const span = { startMs, endMs: open ? Number.POSITIVE_INFINITY : startMs + durationMs }
    if (kind === 'read') return { ...span, endMs: startMs + durationMs, requires: value }
    if (kind === 'write') return { ...span, writes: other }
    if (kind === 'swap') return { ...span, requires: value, writes: other }
    if (kind === 'delete') return { ...span, writes: 0 }

    return { ...span, requires: 0, writes: other }
  })

const neverExpires = () => false

describe('the search for an order', () => {
  it('gives the same results as the definition, for thousands of small histories with repeated values', () => {
    let linearizableCount = 0
    fc.assert(
      fc.property(fc.array(operation, { minLength: 1, maxLength: 7 }), (ops) => {
        const expected = isLinearizable(ops)
        if (expected) linearizableCount++
        expect(searchLinearization(ops, neverExpires)).toBe(expected ? 'yes' : 'no')
      }),
      { numRuns: 6000 },
    )

    expect(linearizableCount).toBeGreaterThan(500)
  })

  it('reduces a history without a valid order to a smaller one that has none either', () => {
    fc.assert(
      fc.property(fc.array(operation, { minLength: 2, maxLength: 7 }), (ops) => {
        fc.pre(!isLinearizable(ops))
        const counterexample = shrinkCounterexample(ops, neverExpires)
        expect(isLinearizable(counterexample)).toBe(false)
        expect(counterexample.length).toBeLessThanOrEqual(ops.length)
      }),
      { numRuns: 1000 },
    )
  })

  it('processes a register with 20,000 operations without backtracking', () => {
    const ops: RegisterOperation[] = []
    for (let i = 1; i <= 10_000; i++) {
      ops.push({ startMs: i * 10, endMs: i * 10 + 25, writes: i })
      ops.push({ startMs: i * 10 + 11, endMs: i * 10 + 19, requires: i })
    }

    // The search checks every 256 steps whether to give up. This allows two steps for each
    // operation.
    let expiryChecks = 0
    expect(searchLinearization(ops, () => ++expiryChecks > (2 * ops.length) / 256)).toBe('yes')
  })
})
