import { stripVTControlCharacters } from 'node:util'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatAge, formatElapsed, formatElapsedRange } from '../../src/cli/duration.js'
import { formatTable } from '../../src/cli/output/table.js'
import { formatSourceLine } from '../../src/cli/source-line.js'
import { createPalette, displayWidth, truncateTo } from '../../src/cli/style.js'

describe('truncateTo', () => {
  it('never exceeds the width, and keeps as much text as possible', () => {
    fc.assert(
      fc.property(
        fc.string({ unit: 'grapheme-ascii', maxLength: 60 }),
        fc.nat(60),
        fc.boolean(),
        (text, width, coloured) => {
          const styled = coloured ? createPalette(true).red(text) : text
          expect(displayWidth(truncateTo(styled, width))).toBeLessThanOrEqual(width)
          if (text.length <= width)
            expect(stripVTControlCharacters(truncateTo(styled, width))).toBe(text)
        },
      ),
    )
  })

  it('ends the colour of truncated text', () =>
    expect(truncateTo(createPalette(true).red('abcdef'), 4)).toBe('\x1b[31mabc…\x1b[0m'))
})

describe('table', () => {
  it('aligns by visible width and fills empty cells', () => {
    const { green } = createPalette(true)
    const lines = stripVTControlCharacters(
      formatTable(
        ['NAME', 'STATUS', 'ZONE'],
        [
          ['lb-1', green('Ready'), 'a'],
          ['a-long-name', 'x', undefined],
        ],
      ),
    ).split('\n')

    expect(lines).toEqual([
      'NAME          STATUS   ZONE',
      'lb-1          Ready    a',
      'a-long-name   x        <none>',
      '',
    ])
  })
})

describe('duration', () => {
  it.each([
    [0, '0 ms'],
    [12, '12 ms'],
    [999, '999 ms'],
    [999.7, '1.0 s'],
    [1000, '1.0 s'],
    [19_900, '19.9 s'],
    [42_400, '42 s'],
    [59_999, '1 min 0 s'],
    [250_000, '4 min 10 s'],
    [7_500_000, '2 h 5 min'],
  ])('%d ms is %s', (ms, text) => expect(formatElapsed(ms)).toBe(text))

  it.each([
    [1100, 1600, '1.1 to 1.6 s'],
    [450, 1100, '450 ms to 1.1 s'],
    [48_000, 62_000, '48 s to 1 min 2 s'],
    [62_000, 130_000, '1 min 2 s to 2 min 10 s'],
  ])('%d to %d ms is %s', (lowMs, highMs, text) =>
    expect(formatElapsedRange(lowMs, highMs)).toBe(text),
  )

  it.each([
    [5000, '5s'],
    [119_000, '119s'],
    [120_000, '2m'],
    [7_200_000, '2h'],
    [172_800_000, '2d'],
  ])('an age of %d ms is %s', (ms, text) => expect(formatAge(ms)).toBe(text))
})

describe('formatSourceLine', () => {
  it('marks the word at the column, also after tabs', () => {
    expect(formatSourceLine('\tname: abc', 8)).toEqual({ shown: ' name: abc', caret: 7, length: 3 })
  })

  it('keeps the marked word visible in a long line', () => {
    fc.assert(
      fc.property(fc.integer({ min: 0, max: 600 }), (wordsBefore) => {
        const { shown, caret } = formatSourceLine(
          `${'x '.repeat(wordsBefore)}WORD ${'y '.repeat(200)}`,
          wordsBefore * 2 + 1,
        )

        expect(shown.slice(caret, caret + 4)).toBe('WORD')
        expect(shown.length).toBeLessThanOrEqual(102)
      }),
    )
  })

  it('accepts a column after the end of the line', () =>
    expect(formatSourceLine('ab', 40)).toEqual({ shown: 'ab', caret: 2, length: 1 }))
})

it('gives wide characters two columns, and combining marks none', () => {
  expect(['数据库', 'e\u0301', '✓ ok'].map(displayWidth)).toEqual([6, 1, 4])
  expect(truncateTo('数据库 down', 6)).toBe('数据…')
})
