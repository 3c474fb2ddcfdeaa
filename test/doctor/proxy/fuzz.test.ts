import fc from 'fast-check'
import { expect, it } from 'vitest'
import { splitWords } from '../../../src/doctor/haproxy/tokens.js'
import { tokenizeNginx } from '../../../src/doctor/nginx/tokens.js'
import { cases, diagnose, listProxyFindings, summarizeProxyFindings } from './support/cases.js'

const settings = { seed: 20_240_613, numRuns: 400 }
const texts = cases.map(({ text }) => text)

const specialTokens = [
  '"',
  "'",
  '\\',
  '#',
  '{',
  '}',
  ';',
  '$',
  '{{',
  '{%',
  '\n',
  '\r',
  ' ',
  '0',
  '-1',
  '9'.repeat(30),
  '__proto__',
  'constructor',
]

const piece = fc.constantFrom(
  ...specialTokens,
  ...new Set(texts.flatMap((text) => text.split(/(?= )|(?<=\n)/))),
)

it('inspects every damaged file, and reports lines that exist and numbers that are numbers', () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(12), piece), { minLength: 1, maxLength: 6 })
  fc.assert(
    fc.property(fc.constantFrom(...texts), damage, (original, edits) => {
      const text = edits.reduce(
        (current, [offset, deleteCount, insertion]) =>
          current.slice(0, offset % current.length) +
          insertion +
          current.slice((offset % current.length) + deleteCount),
        original,
      )

      const { findings, unexamined } = diagnose({ 'lb.conf': text })
      expect(unexamined.filter(({ reason }) => reason.includes('failed'))).toEqual([])

      for (const { at, message, consequence, correction } of findings) {
        expect(text.split('\n')[(at?.line ?? 0) - 1]).toBeDefined()
        expect([message, consequence, ...correction].join()).not.toMatch(/NaN|undefined|Infinity/)
      }
    }),
    { ...settings, numRuns: 2000 },
  )
})

it('finds the same whatever the indentation, comments and line endings', () => {
  const style = fc.tuple(
    fc.constantFrom('', '\t', '      '),
    fc.constantFrom('', ' ', ` # it's "{ ;`),
    fc.constantFrom('\n', '\r\n'),
  )

  fc.assert(
    fc.property(
      fc.constantFrom(...cases.filter(({ name }) => !/quote|order mark|CRLF/.test(name))),
      style,
      ({ text, expected }, [indent, tail, lineEnding]) => {
        expect(
          summarizeProxyFindings(
            listProxyFindings(
              text.replace(/^ *(.*)\n/gm, (_, line) => `${indent}${line}${tail}${lineEnding}`),
            ),
          ),
        ).toBe(expected)
      },
    ),
    settings,
  )
})

it('reads back every quoted word', () => {
  fc.assert(
    fc.property(fc.array(fc.string(), { minLength: 1 }), (words) => {
      const quoteWords = (special: RegExp) =>
        words.map((word) => `"${word.replace(special, '\\$&')}"`).join(' ')

      expect([...tokenizeNginx(quoteWords(/["\\]/g))].map(({ text }) => text)).toEqual(words)
      expect(
        splitWords(quoteWords(/["\\${<%]/g).replace(/\\([{<%])/g, `"'$1'"`), new Map()).words,
      ).toEqual(words)
    }),
    settings,
  )
})
