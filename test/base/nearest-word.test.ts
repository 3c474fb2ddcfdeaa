import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { findNearestWord } from '../../src/base/nearest-word.js'

const knownWords = ['status', 'up', 'down', 'kubectl', 'kubeconfig', 'machines', 'check', 'plan']

describe('findNearestWord', () => {
  it.each([
    ['stauts', 'status'],
    ['Status', 'status'],
    ['machine', 'machines'],
    ['kubect', 'kubectl'],
    ['chekc', 'check'],
    ['dwon', 'down'],
  ])('%s is %s', (input, suggestion) => expect(findNearestWord(input, knownWords)).toBe(suggestion))

  it.each(['frobnicate', 'xyz', ''])('%s has no similar word', (input) =>
    expect(findNearestWord(input, knownWords)).toBeUndefined(),
  )

  it('finds every known word, also with two swapped neighbours', () => {
    fc.assert(
      fc.property(fc.constantFrom(...knownWords), fc.nat(), (word, position) => {
        const i = position % (word.length - 1)
        const swapped = word.slice(0, i) + word[i + 1] + word[i] + word.slice(i + 2)
        expect(findNearestWord(word, knownWords)).toBe(word)
        if (word.length > 3) expect(findNearestWord(swapped, knownWords)).toBe(word)
      }),
    )
  })
})
