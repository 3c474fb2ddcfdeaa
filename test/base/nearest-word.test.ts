import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { findNearestWord } from '../../src/base/nearest-word.js'

const known = ['status', 'up', 'down', 'kubectl', 'kubeconfig', 'machines', 'check', 'plan']

describe('nearestWord', () => {
  it.each([
    ['stauts', 'status'],
    ['Status', 'status'],
    ['machine', 'machines'],
    ['kubect', 'kubectl'],
    ['chekc', 'check'],
    ['dwon', 'down'],
  ])('%s is %s', (given, meant) => expect(findNearestWord(given, known)).toBe(meant))

  it.each(['frobnicate', 'xyz', ''])('%s has no similar word', (given) =>
    expect(findNearestWord(given, known)).toBeUndefined(),
  )

  it('finds every known word, also with two swapped neighbours', () => {
    fc.assert(
      fc.property(fc.constantFrom(...known), fc.nat(), (word, at) => {
        const i = at % (word.length - 1)
        const swapped = word.slice(0, i) + word[i + 1] + word[i] + word.slice(i + 2)
        expect(findNearestWord(word, known)).toBe(word)
        if (word.length > 3) expect(findNearestWord(swapped, known)).toBe(word)
      }),
    )
  })
})
