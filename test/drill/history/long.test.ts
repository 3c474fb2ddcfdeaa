import { expect, it } from 'vitest'
import { evaluateHistory } from '../../../src/drill/history/evaluate.js'
import { neverMs } from '../../support/never.js'
import { simulate } from './support/simulate.js'

it.each([
  ['with revisions and three watchers', true],
  ['without revisions, by search', false],
])(
  '100,000 operations %s get a verdict',
  (_, revisions) => {
    const history = simulate({
      seed: 1,
      operations: 100_000,
      clients: 10,
      registers: 200,
      revisions,
      lost: 0.002,
      refused: 0.01,
    })

    const { properties } = evaluateHistory(history, { budgetMs: neverMs })

    expect(properties.filter((property) => property.verdict === 'violated')).toEqual([])
    expect(
      properties.find((property) => property.property === 'register-linearizable')?.verdict,
    ).toBe('valid')
  },
  600_000,
)
