// Tokenizes nginx configurations and templates of them, and parses nginx's time values.

import { classifyTemplateStatement, findPlaceholderEnd } from '../proxy/placeholder.js'

/**
 * `loop` and `template` are lines of a template engine. A `fault` is a syntax error, described by
 * `text`.
 */
export interface Token {
  kind: 'word' | ';' | '{' | '}' | 'loop' | 'template' | 'fault'
  text: string
  line: number
}

const escapes: Record<string, string> = {
  '"': '"',
  "'": "'",
  '\\': '\\',
  t: '\t',
  r: '\r',
  n: '\n',
}

const decodeEscapes = (text: string): string =>
  text.replace(/\\(.)/gs, (sequence, next: string) => escapes[next] ?? sequence)

const findLineEnd = (text: string, start: number): number => {
  const end = text.indexOf('\n', start)
  return end < 0 ? text.length : end
}

/** The index after the closing quote, or -1. */
const findQuotedEnd = (text: string, start: number): number => {
  for (let i = start + 1; i < text.length; i++) {
    if (text[i] === '\\') i++
    else if (text[i] === text[start]) return i + 1
  }

  return -1
}

/** Inside of a word, `#`, `}` and quotes are ordinary characters. */
const findWordEnd = (text: string, start: number): number => {
  let i = start
  while (i < text.length) {
    const character = text[i] ?? ''
    const end = '{<%$'.includes(character) ? findPlaceholderEnd(text, i) : undefined
    if (end === undefined && ' \t\r\n;{'.includes(character)) break
    i = end ?? i + (character === '\\' ? 2 : 1)
  }

  return i
}

/** The index of the brace that closes a Lua block. */
const findLuaBlockEnd = (text: string, start: number): number => {
  const delimiterPattern = /(?:--)?\[(=*)\[|--|["'{}]/g
  delimiterPattern.lastIndex = start
  for (
    let depth = 1, match = delimiterPattern.exec(text);
    match;
    match = delimiterPattern.exec(text)
  ) {
    const [delimiter, level] = match
    if (delimiter === '{') {
      depth++
    } else if (delimiter === '}' && --depth === 0) {
      return match.index
    } else if (delimiter === '--') {
      delimiterPattern.lastIndex = findLineEnd(text, match.index)
    } else if (delimiter !== '}') {
      const end =
        level === undefined
          ? findQuotedEnd(text, match.index)
          : text.indexOf(`]${level}]`, match.index)
      if (end < 0) break

      delimiterPattern.lastIndex = end
    }
  }

  return text.length
}

const tokenKindByStatement = { loop: 'loop', other: 'template', neutral: undefined } as const

/**
 * Returns the kind and text of the token at `start`, and the index after it. `directiveName` is
 * undefined between directives.
 */
const readToken = (
  text: string,
  start: number,
  directiveName: string | undefined,
): [Token['kind'] | undefined, string, number] => {
  const character = text[start] ?? ''
  if (' \t\r\n'.includes(character)) return [undefined, '', start + 1]
  if (character === '#') return [undefined, '', findLineEnd(text, start)]

  if (directiveName === undefined && '{<%$.…_@'.includes(character)) {
    const end = findLineEnd(text, start)
    const restOfLine = text.slice(start, Math.min(end, start + 200))
    const statement = classifyTemplateStatement(restOfLine)
    const isNginxVariable = character === '$' && /[;{]\s*$/.test(restOfLine)
    if (statement && !isNginxVariable) return [tokenKindByStatement[statement], '', end]
  }

  if (character === ';' || character === '}') return [character, character, start + 1]
  if (character === '{' && findPlaceholderEnd(text, start) === undefined) {
    return [
      '{',
      character,
      directiveName?.endsWith('_lua_block') ? findLuaBlockEnd(text, start + 1) : start + 1,
    ]
  }
  if (character !== '"' && character !== "'") {
    const end = findWordEnd(text, start)
    return ['word', decodeEscapes(text.slice(start, end)), end]
  }

  const end = findQuotedEnd(text, start)
  if (end < 0) return ['fault', 'A quote is not closed', text.length]
  if (!' \t\r\n;{)'.includes(text[end] ?? ' ')) {
    return ['fault', 'A space or ";" must follow the closing quote', text.length]
  }

  return ['word', decodeEscapes(text.slice(start + 1, end - 1)), end]
}

/** Splits a file as nginx does (core/ngx_conf_file.c). */
export function* tokenizeNginx(text: string): Generator<Token> {
  let line = 1
  let i = 0
  let directiveName: string | undefined
  while (i < text.length) {
    const [kind, value, end] = readToken(text, i, directiveName)
    if (kind) {
      yield { kind, text: value, line }
      directiveName = kind === 'word' ? (directiveName ?? value) : undefined
    }

    for (; i < end; i++) if (text[i] === '\n') line++
  }
}

/** In the order of the groups in `parseNginxTime`: w, d, h, m, s, ms, and no unit. */
const unitsMs = [604_800_000, 86_400_000, 3_600_000, 60_000, 1000, 1, 1000]

/**
 * A time in milliseconds, or NaN if nginx refuses it. Units go from large to small, and a number
 * without a unit is seconds.
 */
export const parseNginxTime = (text = ''): number => {
  if (text.length > 40) return Number.NaN

  const parts =
    /^(?=\d)(?:(\d+)w *)?(?:(\d+)d *)?(?:(\d+)h *)?(?:(\d+)m *)?(?:(\d+)s *)?(?:(\d+)ms *)?(\d+)?$/.exec(
      text,
    )
  if (!parts) return Number.NaN

  return unitsMs.reduce((sum, unit, i) => sum + unit * Number(parts[i + 1] ?? 0), 0)
}
