import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { evaluateHistory } from '../../../src/drill/history/evaluate.js'
import { propertyIds } from '../../../src/drill/history/types.js'
import { simulate } from './support/simulate.js'

const findViolations = (history: Parameters<typeof evaluateHistory>[0]) =>
  evaluateHistory(history).properties.filter((property) => property.verdict === 'violated')

const simulationConfig = fc.record({
  seed: fc.integer({ min: 1, max: 2 ** 31 }),
  operations: fc.integer({ min: 5, max: 300 }),
  clients: fc.integer({ min: 1, max: 6 }),
  registers: fc.integer({ min: 1, max: 4 }),
  lost: fc.constantFrom(0, 0.02, 0.1, 0.3),
  refused: fc.constantFrom(0, 0.05, 0.3),
})

describe('a correct store has no violations', () => {
  it('with revisions in the responses', () => {
    fc.assert(
      fc.property(simulationConfig, (config) => {
        expect(findViolations(simulate({ ...config, revisions: true }))).toEqual([])
      }),
      { numRuns: 200 },
    )
  })

  it('without revisions, with a search', () => {
    fc.assert(
      fc.property(simulationConfig, (config) => {
        expect(findViolations(simulate({ ...config, revisions: false }))).toEqual([])
      }),
      { numRuns: 200 },
    )
  })
})

describe('the result', () => {
  const history = simulate({
    seed: 7,
    operations: 400,
    clients: 5,
    registers: 3,
    revisions: true,
    lost: 0.05,
    refused: 0.05,
  })

  it('is valid for every property if everything was recorded', () => {
    const verdict = evaluateHistory(history)

    expect(verdict.properties.map((property) => property.property)).toEqual([...propertyIds])
    expect(verdict.properties.filter((property) => property.verdict !== 'valid')).toEqual([])
    expect(verdict.verdict).toBe('valid')
    expect(verdict.counts.operations).toBe(history.operations.length)
    expect(verdict.counts.relisted).toBeGreaterThan(0)
    expect(verdict.counts.resumed).toBeGreaterThan(0)
  })

  it('does not need the values of a source with revisions, and still detects missing data', () => {
    const withoutValues = structuredClone(history)
    for (const final of withoutValues.finals.filter((candidate) =>
      candidate.source.startsWith('etcd'),
    )) {
      final.items = Object.fromEntries(
        Object.entries(final.items).map(([key, { revision }]) => [key, { revision }]),
      )
    }

    expect(evaluateHistory(withoutValues).verdict).toBe('valid')

    const lostKey = Object.keys(withoutValues.finals[4]?.items ?? {}).find(
      (key) => !withoutValues.operations.some((op) => op.key === key && op.kind === 'delete'),
    )
    if (lostKey) delete withoutValues.finals[4]?.items[lostKey]

    expect(evaluateHistory(withoutValues).properties[0]).toMatchObject({
      property: 'acknowledged-writes-present',
      verdict: 'violated',
    })
  })

  it('does not depend on the order of the records', () => {
    const reversedHistory = {
      ...history,
      operations: [...history.operations].reverse(),
      watches: [...history.watches].reverse(),
    }

    expect(evaluateHistory(reversedHistory, { now: () => 0 })).toMatchObject({ verdict: 'valid' })
  })

  it('is unknown without records', () => {
    const verdict = evaluateHistory({ operations: [], watches: [], finals: [], hashes: [] })

    expect(verdict.verdict).toBe('unknown')
    expect(new Set(verdict.properties.map((property) => property.verdict))).toEqual(
      new Set(['unknown']),
    )
  })

  it('is unknown without final states, a second hash, or the end of a watch', () => {
    const verdict = evaluateHistory({
      ...history,
      finals: [],
      hashes: history.hashes.slice(0, 1),
      watches: history.watches.filter((watch) => watch.type !== 'ended'),
    })

    const unknown = verdict.properties
      .filter((property) => property.verdict === 'unknown')
      .map((property) => property.property)
    expect(unknown).toEqual(['acknowledged-writes-present', 'watch-complete', 'hashes-equal'])
  })

  it('is unknown after the time limit', () => {
    const contendedHistory = simulate({
      seed: 3,
      operations: 3000,
      clients: 20,
      registers: 1,
      revisions: false,
      lost: 0.05,
      refused: 0,
    })

    let clock = 0
    const verdict = evaluateHistory(contendedHistory, { budgetMs: 1, now: () => clock++ })

    expect(
      verdict.properties.find((property) => property.property === 'register-linearizable'),
    ).toMatchObject({ verdict: 'unknown' })
  })
})

it('needs a second hash unless the cluster has only one member', () => {
  const history = simulate({
    seed: 3,
    operations: 100,
    clients: 3,
    registers: 2,
    revisions: true,
    lost: 0,
    refused: 0,
  })

  const [hash] = history.hashes
  expect(evaluateHistory({ ...history, hashes: [hash] }).verdict).toBe('unknown')
  expect(evaluateHistory({ ...history, hashes: [{ ...hash, isOnlyMember: true }] }).verdict).toBe(
    'valid',
  )
})
