import { expect, it } from 'vitest'
import { findFiles, matchesGlob } from '../../src/doctor/find-files.js'
import { InputLimitError } from '../../src/doctor/limits.js'

it.each([
  ['[0-9]*.conf', '10-api.conf', true],
  ['[0-9]*.conf', 'api.conf', false],
  ['[!0-9]*.conf', 'api.conf', true],
  ['lb-?.conf', 'lb-1.conf', true],
  ['*', '.hidden', true],
  ['api (copy)*', 'api (copy) 2', true],
  ['a|b*', 'a', false],
  ['a+*', 'aa', false],
  ['!a*', 'b', false],
  ['{a,b}*', 'a', false],
])('the pattern %s matches %s: %s', (pattern, name, expected) => {
  expect(matchesGlob(pattern, name)).toBe(expected)
})

it('finds the files of a pattern that has only a character class', () => {
  const [main, ...others] = ['main.conf', 'd/1.conf', 'd/2.conf', 'd/x.conf'].map((path) => ({
    path,
    text: '',
  }))

  expect(findFiles(others, 'd/[0-9].conf', main)).toEqual(others.slice(0, 2))
})

it('refuses a pattern whose mismatch would take very long', () => {
  expect(() => matchesGlob(`${'*a'.repeat(30)}b`, 'a'.repeat(200))).toThrow(InputLimitError)
})
