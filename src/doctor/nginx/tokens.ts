import { placeholderEnd, templateStatement } from '../proxy/placeholder.js'

/**
 * `loop` and `template` are lines of a template engine. The text of a `fault` says why nginx stops
 * reading.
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

const unescaped = (text: string): string =>
  text.replace(/\\(.)/gs, (whole, next: string) => escapes[next] ?? whole)

const endOfLine = (text: string, start: number): number => {
  const end = text.indexOf('\n', start)
  return end < 0 ? text.length : end
}

/** The index after the closing quote, or -1. */
const endOfQuoted = (text: string, start: number): number => {
  for (let i = start + 1; i < text.length; i++) {
    if (text[i] === '\\') i++
    else if (text[i] === text[start]) return i + 1
  }

  return -1
}

/** Inside of a word, `#`, `}` and quotes are ordinary characters. */
const endOfWord = (text: string, start: number): number => {
  let i = start
  while (i < text.length) {
    const character = text[i] ?? ''
    const end = '{<%$'.includes(character) ? placeholderEnd(text, i) : undefined
    if (end === undefined && ' \t\r\n;{'.includes(character)) break
    i = end ?? i + (character === '\\' ? 2 : 1)
  }

  return i
}

/** The index of the brace that closes a block of Lua. */
const endOfLua = (text: string, start: number): number => {
  const part = /(?:--)?\[(=*)\[|--|["'{}]/g
  part.lastIndex = start
  for (let depth = 1, found = part.exec(text); found; found = part.exec(text)) {
    const [mark, level] = found
    if (mark === '{') {
      depth++
    } else if (mark === '}' && --depth === 0) {
      return found.index
    } else if (mark === '--') {
      part.lastIndex = endOfLine(text, found.index)
    } else if (mark !== '}') {
      const end =
        level === undefined
          ? endOfQuoted(text, found.index)
          : text.indexOf(`]${level}]`, found.index)
      if (end < 0) break

      part.lastIndex = end
    }
  }

  return text.length
}

/**
 * The token at `start` and the index after it. `first` is the first word of the directive so far.
 */
const tokenAt = (
  text: string,
  start: number,
  first: string | undefined,
): [Token['kind'] | undefined, string, number] => {
  const character = text[start] ?? ''
  if (' \t\r\n'.includes(character)) return [undefined, '', start + 1]
  if (character === '#') return [undefined, '', endOfLine(text, start)]

  if (first === undefined && '{<%$.…_@'.includes(character)) {
    const end = endOfLine(text, start)
    const statement = templateStatement(text.slice(start, Math.min(end, start + 200)))
    if (
      statement &&
      !(character === '$' && /[;{]\s*$/.test(text.slice(start, Math.min(end, start + 200))))
    ) {
      return [
        ({ loop: 'loop', other: 'template', neutral: undefined } as const)[statement],
        '',
        end,
      ]
    }
  }

  if (character === ';' || character === '}') return [character, character, start + 1]
  if (character === '{' && placeholderEnd(text, start) === undefined) {
    return ['{', character, first?.endsWith('_lua_block') ? endOfLua(text, start + 1) : start + 1]
  }
  if (character !== '"' && character !== "'") {
    const end = endOfWord(text, start)
    return ['word', unescaped(text.slice(start, end)), end]
  }

  const end = endOfQuoted(text, start)
  if (end < 0) return ['fault', 'A quote is not closed', text.length]
  if (!' \t\r\n;{)'.includes(text[end] ?? ' ')) {
    return ['fault', 'A space or ";" must follow the closing quote', text.length]
  }

  return ['word', unescaped(text.slice(start + 1, end - 1)), end]
}

/** Splits a file as nginx does (core/ngx_conf_file.c). */
export function* tokensOf(text: string): Generator<Token> {
  let [line, i] = [1, 0]
  let first: string | undefined
  while (i < text.length) {
    const [kind, value, end] = tokenAt(text, i, first)
    if (kind) {
      yield { kind, text: value, line }
      first = kind === 'word' ? (first ?? value) : undefined
    }

    for (; i < end; i++) if (text[i] === '\n') line++
  }
}

const unitsMs = [604_800_000, 86_400_000, 3_600_000, 60_000, 1000, 1, 1000]

/**
 * A time in milliseconds, or NaN if nginx refuses it. Units go from large to small, and a number
 * without a unit is seconds.
 */
export const timeMs = (text = ''): number => {
  const parts =
    text.length > 40
      ? null
      : /^(?=\d)(?:(\d+)w *)?(?:(\d+)d *)?(?:(\d+)h *)?(?:(\d+)m *)?(?:(\d+)s *)?(?:(\d+)ms *)?(\d+)?$/.exec(
          text,
        )

  return parts
    ? unitsMs.reduce((sum, unit, i) => sum + unit * Number(parts[i + 1] ?? 0), 0)
    : Number.NaN
}
