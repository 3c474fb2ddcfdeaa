// Splits haproxy configuration lines into words, and parses haproxy's time values.

import { findPlaceholderEnd } from '../proxy/placeholder.js'

export interface TokenizedLine {
  /** Without quotes and escapes. A variable without a known value stays as it is written. */
  words: string[]
  /** The same words as they are written. */
  raw: string[]
  /** Why haproxy refuses the line. */
  fault?: string
}

const escapes: Record<string, string> = {
  ' ': ' ',
  '\\': '\\',
  '#': '#',
  "'": "'",
  '"': '"',
  $: '$',
  t: '\t',
  n: '\n',
  r: '\r',
}

const variablePattern = /\$(?:\{([\w.]+)(\[\*\])?(?:-([^}]{0,400}))?\}|([A-Za-z_]\w*))/y

/** Decodes the escape sequence at `start`. Returns its value and its length in the source. */
const readEscape = (text: string, start: number): [string, number] | undefined => {
  const next = text[start + 1] ?? ''
  if (next !== 'x') return escapes[next] === undefined ? ['\\', 1] : [escapes[next], 2]

  const digits = text.slice(start + 2, start + 4)
  return /^[0-9a-f]{2}$/i.test(digits)
    ? [String.fromCharCode(Number.parseInt(digits, 16)), 4]
    : undefined
}

const expandVariable = (
  text: string,
  start: number,
  environment: ReadonlyMap<string, string>,
): [string, number] => {
  variablePattern.lastIndex = start
  const match = variablePattern.exec(text)
  if (!match) return ['$', 1]

  const [reference, bracedName, splitsWords, fallback, bareName] = match
  if (splitsWords) return [reference, reference.length]

  const value = environment.get(bracedName ?? bareName ?? '') ?? fallback ?? reference
  return [value, reference.length]
}

/**
 * Reads one character, escape, variable or placeholder. Returns its value and its source length.
 */
const readPiece = (
  text: string,
  start: number,
  quote: string,
  environment: ReadonlyMap<string, string>,
): [string, number] | undefined => {
  const character = text[start] ?? ''
  if (quote === "'") return [character, 1]
  if (character === '\\') return readEscape(text, start)
  if (character === '$' && quote) return expandVariable(text, start, environment)

  const end = '{<%$'.includes(character) ? findPlaceholderEnd(text, start) : undefined
  return end === undefined ? [character, 1] : [text.slice(start, end), end - start]
}

/**
 * Splits a line as haproxy does (manual, section 2.2). Only double quotes expand variables. A
 * carriage return ends the line.
 */
export const splitWords = (
  line: string,
  environment: ReadonlyMap<string, string>,
): TokenizedLine => {
  const text = line.split('\r', 1)[0] ?? ''
  const result: TokenizedLine = { words: [], raw: [] }
  let word = ''
  let start = 0
  let quote = ''
  let i = 0

  const finishWord = (): void => {
    if (i > start) {
      result.words.push(word)
      result.raw.push(text.slice(start, i))
    }

    word = ''
    start = i + 1
  }

  while (i < text.length && (quote || text[i] !== '#')) {
    const character = text[i] ?? ''
    if (!quote && ' \t\v\f'.includes(character)) {
      finishWord()
    } else if (quote ? character === quote : `"'`.includes(character)) {
      quote = quote ? '' : character
    } else {
      const next = readPiece(text, i, quote, environment)
      if (!next) return { ...result, fault: '\\x needs two hexadecimal digits' }

      const [value, length] = next
      word += value
      i += length - 1
    }

    i++
  }

  finishWord()
  return quote ? { ...result, fault: 'A quote is not closed' } : result
}

const unitsMs: Record<string, number> = {
  us: 0.001,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

/**
 * A time in milliseconds, or NaN if haproxy refuses it. Like haproxy, it ignores what follows the
 * unit: `1h30m` is an hour.
 */
export const parseHaproxyTime = (text: string | undefined): number => {
  const match = /^(\d+)(?:$|(us|ms|s|m|h|d))/.exec(text ?? '')
  const ms = match ? Math.ceil(Number(match[1]) * (unitsMs[match[2] ?? 'ms'] ?? 1)) : Number.NaN
  return ms < 2 ** 31 ? ms : Number.NaN
}
