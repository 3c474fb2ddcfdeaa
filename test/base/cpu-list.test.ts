import { expect, it } from 'vitest'
import { countCpus } from '../../src/base/cpu-list.js'

it.each([
  ['0', 0, 1],
  ['0-3,6', Number.NaN, 5],
  ['0-3,x', 0, 4],
  ['0-3,4-x', 0, 4],
  ['0-3,x', Number.NaN, Number.NaN],
])('the list %s, where an invalid range counts as %d, has %d CPUs', (list, size, expected) => {
  expect(countCpus(list, size)).toBe(expected)
})
