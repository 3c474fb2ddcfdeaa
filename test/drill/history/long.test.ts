import { expect, it } from 'vitest'
import { judgeHistory } from '../../../src/drill/history/judge.js'
import { neverMs } from '../../never.js'
import { simulate } from './simulate.js'

it.each([
  ['with revisions and three watchers', true],
  ['without revisions, by search', false],
])(
  '100,000 operations %s get a verdict',
  (_, revisions) => {
    const history = simulate({ seed: 1, operations: 100_000, clients: 10, registers: 200, revisions, lost: 0.002, refused: 0.01 })
    const { properties } = judgeHistory(history, { budgetMs: neverMs })
    expect(properties.filter((one) => one.verdict === 'violated')).toEqual([])
    expect(properties.find((one) => one.property === 'register-linearizable')?.verdict).toBe('valid')
  },
  600_000,
)
