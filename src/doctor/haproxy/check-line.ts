import { nearestWord } from '../../base/nearest-word.js'
import { endpointFault } from '../proxy/endpoint.js'
import { hasPlaceholder } from '../proxy/placeholder.js'
import type { Refusal } from '../proxy/rule.js'
import type { Line } from './config.js'
import * as known from './keywords.js'
import { endpointOf, optionsOn, type ServerOption } from './servers.js'
import { timeMs } from './words.js'

/** `unknown` is a keyword that a later version of haproxy may have. */
export type Verdict = Omit<Refusal, 'at'> | { unknown: string } | undefined

const withWord = ({ raw }: Line, index: number, word: string): string =>
  raw.with(index, word).join(' ')

const unknownWord = (line: Line, index: number, what: string, words: Iterable<string>): Verdict => {
  const word = line.words[index]
  if (word === undefined) {
    return {
      message: `${line.words[0]} lacks its ${what}`,
      correction: `# Complete or remove line ${line.at.line}.`,
    }
  }

  const meant = word.length < 40 ? nearestWord(word, [...words]) : undefined
  // A long common start, as in http-request and http-requires, is how new keywords are named.
  const isTypo = meant !== undefined && Math.abs(meant.length - word.length) <= 2
  if (!isTypo && /^[a-z]+([-_.][a-z0-9]+)+$/.test(word)) return { unknown: word }
  // Any other word could be a password that has slipped into this place.
  if (meant === undefined) {
    return {
      message: `Word ${index + 1} is no ${what} of haproxy`,
      correction: `# Correct or remove line ${line.at.line}.`,
    }
  }

  return { message: `haproxy has no ${what} "${word}"`, correction: withWord(line, index, meant) }
}

const checkTime = (line: Line, index: number): Verdict => {
  const text = line.words[index] ?? ''
  if (!Number.isNaN(timeMs(text))) return undefined

  const advised = /^(client|server|tunnel)$/.test(line.words[index - 1] ?? '') ? '1h' : '2s'
  return {
    message: `"${text}" is not a time: haproxy needs a whole number with us, ms, s, m, h or d, of at most 24 days`,
    correction: [...line.raw.slice(0, index), advised, ...line.raw.slice(index + 1)].join(' '),
  }
}

const checkLength = (line: Line, length: number): Verdict =>
  line.words.length > length
    ? {
        message: `${line.words.slice(0, length - 1).join(' ')} takes only one value`,
        correction: line.raw.slice(0, length).join(' '),
      }
    : undefined

const checkServerOption = ({ name, value, line, index }: ServerOption): Verdict => {
  if (known.serverFlags.has(name.replace(/^no-/, ''))) return undefined
  if (!known.serverValues.has(name)) {
    return unknownWord(line, index, 'server option', [...known.serverFlags, ...known.serverValues])
  }
  if (value === undefined) {
    return { message: `${name} lacks its value`, correction: line.raw.slice(0, index).join(' ') }
  }

  const isTime = /^(inter|fastinter|downinter|slowstart)$/.test(name)
  if (isTime && timeMs(value) !== 0) return checkTime(line, index + 1)
  if (
    name === 'slowstart' ||
    !(isTime || name === 'fall' || name === 'rise') ||
    Number.parseInt(value, 10) > 0
  ) {
    return undefined
  }

  return {
    message: `${name} must be greater than 0`,
    correction: withWord(line, index + 1, isTime ? '1s' : '2'),
  }
}

const checkServerOptions = (line: Line): Verdict => {
  for (const option of optionsOn(line)) {
    const verdict = checkServerOption(option)
    if (verdict) return verdict
  }

  return undefined
}

const checkServer = (line: Line, kind: string): Verdict => {
  const [, name = '', address] = line.words
  if (kind === 'defaults' || kind === 'frontend') {
    return {
      message: `A section ${kind} cannot have servers`,
      correction: `# Move line ${line.at.line} to a backend.`,
    }
  }

  if (address === undefined || (name.includes(':') && known.serverFlags.has(address))) {
    return {
      message: 'server needs a name and an address',
      correction: ['server', 'NAME', ...line.raw.slice(1)].join(' '),
    }
  }

  const fault = endpointFault(endpointOf(address))
  return fault
    ? { message: fault, correction: withWord(line, 2, 'ADDRESS:PORT') }
    : checkServerOptions(line)
}

const checkBind = (line: Line, kind: string): Verdict => {
  if (kind === 'backend') return undefined
  if (kind === 'defaults') {
    return {
      message: 'A section defaults cannot listen',
      correction: `# Move line ${line.at.line} to a frontend.`,
    }
  }

  for (const text of (line.words[1] ?? '')
    .split(',')
    .filter((one, i) => (one || i === 0) && !/^\/|@/.test(one))) {
    const endpoint = endpointOf(text)
    const fault = endpoint.portText ? endpointFault(endpoint) : 'bind needs a colon and a port'
    if (fault) {
      return {
        message: fault,
        correction: /^\d+$/.test(text) ? withWord(line, 1, `:${text}`) : 'bind ADDRESS:PORT',
      }
    }
  }

  return undefined
}

const checkWord = (line: Line, index: number, what: string, words: ReadonlySet<string>): Verdict =>
  words.has(line.words[index]?.split('(', 1)[0] ?? '')
    ? undefined
    : unknownWord(line, index, what, words)

const checks: ReadonlyMap<string, (line: Line, kind: string) => Verdict> = new Map([
  [
    'timeout',
    (line: Line) =>
      checkWord(line, 1, 'timeout', known.timeouts) ?? checkTime(line, 2) ?? checkLength(line, 3),
  ],
  ['mode', (line) => checkWord(line, 1, 'mode', known.modes) ?? checkLength(line, 2)],
  ['option', (line) => checkWord(line, 1, 'option', known.options)],
  [
    'balance',
    (line) =>
      line.words.length > 1 ? checkWord(line, 1, 'algorithm', known.algorithms) : undefined,
  ],
  ['default-server', checkServerOptions],
  ['server', checkServer],
  ['bind', checkBind],
])

/**
 * Checks a line of a proxy. It knows all keywords, but the values only of those that decide the
 * availability of a backend.
 */
export const checkLine = (line: Line, kind: string): Verdict => {
  const keyword = line.words[0] ?? ''
  if (line.words.some(hasPlaceholder)) return undefined
  if (!known.proxyKeywords.has(keyword)) {
    return unknownWord(line, 0, 'keyword', [...known.proxyKeywords, ...known.proxySections])
  }

  return checks.get(keyword)?.(line, kind)
}
