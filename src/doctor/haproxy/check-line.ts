// Finds the syntax errors that haproxy would report for a single line, and suggests corrections.

import { findNearestWord } from '../../base/nearest-word.js'
import { describeInvalidEndpoint } from '../proxy/endpoint.js'
import { hasPlaceholder } from '../proxy/placeholder.js'
import type { ProxyConfigError } from '../proxy/rule.js'
import type { Line } from './config.js'
import * as keywords from './keywords.js'
import { parseHaproxyEndpoint, parseServerOptions, type ServerOption } from './servers.js'
import { parseHaproxyTime } from './tokens.js'

/** An error, an `unknown` keyword that a later haproxy may have, or undefined for a valid line. */
export type LineVerdict = Omit<ProxyConfigError, 'at'> | { unknown: string } | undefined

const withWord = ({ raw }: Line, index: number, word: string): string =>
  raw.with(index, word).join(' ')

const reportUnknownWord = (
  line: Line,
  index: number,
  category: string,
  validWords: Iterable<string>,
): LineVerdict => {
  const word = line.words[index]
  if (word === undefined) {
    return {
      message: `${line.words[0]} is missing its ${category}`,
      correction: `# Complete or remove line ${line.at.line}.`,
    }
  }

  const suggestion = word.length < 40 ? findNearestWord(word, [...validWords]) : undefined
  // New keywords often extend an existing one, so a very different length is not a typo.
  const isTypo = suggestion !== undefined && Math.abs(suggestion.length - word.length) <= 2
  if (!isTypo && /^[a-z]+([-_.][a-z0-9]+)+$/.test(word)) return { unknown: word }
  // Do not quote any other word: it could be a misplaced password.
  if (suggestion === undefined) {
    return {
      message: `Word ${index + 1} is not a haproxy ${category}`,
      correction: `# Correct or remove line ${line.at.line}.`,
    }
  }

  return {
    message: `haproxy has no ${category} "${word}"`,
    correction: withWord(line, index, suggestion),
  }
}

const checkTime = (line: Line, index: number): LineVerdict => {
  const text = line.words[index] ?? ''
  if (!Number.isNaN(parseHaproxyTime(text))) return undefined

  const suggestedTime = /^(client|server|tunnel)$/.test(line.words[index - 1] ?? '') ? '1h' : '2s'
  return {
    message: `"${text}" is not a time: haproxy needs a whole number with us, ms, s, m, h or d, of at most 24 days`,
    correction: [...line.raw.slice(0, index), suggestedTime, ...line.raw.slice(index + 1)].join(
      ' ',
    ),
  }
}

const checkLength = (line: Line, length: number): LineVerdict =>
  line.words.length > length
    ? {
        message: `${line.words.slice(0, length - 1).join(' ')} takes only one value`,
        correction: line.raw.slice(0, length).join(' '),
      }
    : undefined

const checkServerOption = ({ name, value, line, index }: ServerOption): LineVerdict => {
  if (keywords.serverFlags.has(name.replace(/^no-/, ''))) return undefined
  if (!keywords.serverValues.has(name)) {
    return reportUnknownWord(line, index, 'server option', [
      ...keywords.serverFlags,
      ...keywords.serverValues,
    ])
  }
  if (value === undefined) {
    return {
      message: `${name} is missing its value`,
      correction: line.raw.slice(0, index).join(' '),
    }
  }

  const isTime = /^(inter|fastinter|downinter|slowstart)$/.test(name)
  if (isTime && parseHaproxyTime(value) !== 0) return checkTime(line, index + 1)

  const mustBePositive = name !== 'slowstart' && (isTime || name === 'fall' || name === 'rise')
  if (!mustBePositive || Number.parseInt(value, 10) > 0) return undefined

  return {
    message: `${name} must be greater than 0`,
    correction: withWord(line, index + 1, isTime ? '1s' : '2'),
  }
}

const checkServerOptions = (line: Line): LineVerdict => {
  for (const option of parseServerOptions(line)) {
    const verdict = checkServerOption(option)
    if (verdict) return verdict
  }

  return undefined
}

const checkServer = (line: Line, sectionKind: string): LineVerdict => {
  const [, name = '', address] = line.words
  if (sectionKind === 'defaults' || sectionKind === 'frontend') {
    return {
      message: `A ${sectionKind} section cannot have servers`,
      correction: `# Move line ${line.at.line} to a backend.`,
    }
  }

  if (address === undefined || (name.includes(':') && keywords.serverFlags.has(address))) {
    return {
      message: 'server needs a name and an address',
      correction: ['server', 'NAME', ...line.raw.slice(1)].join(' '),
    }
  }

  const problem = describeInvalidEndpoint(parseHaproxyEndpoint(address))
  return problem
    ? { message: problem, correction: withWord(line, 2, 'ADDRESS:PORT') }
    : checkServerOptions(line)
}

const checkBind = (line: Line, sectionKind: string): LineVerdict => {
  if (sectionKind === 'backend') return undefined
  if (sectionKind === 'defaults') {
    return {
      message: 'A defaults section cannot listen',
      correction: `# Move line ${line.at.line} to a frontend.`,
    }
  }

  const addresses = (line.words[1] ?? '')
    .split(',')
    .filter((address, i) => (address || i === 0) && !/^\/|@/.test(address))

  for (const text of addresses) {
    const endpoint = parseHaproxyEndpoint(text)
    const problem = endpoint.portText
      ? describeInvalidEndpoint(endpoint)
      : 'bind needs a colon and a port'
    if (problem) {
      return {
        message: problem,
        correction: /^\d+$/.test(text) ? withWord(line, 1, `:${text}`) : 'bind ADDRESS:PORT',
      }
    }
  }

  return undefined
}

const checkWord = (
  line: Line,
  index: number,
  category: string,
  validWords: ReadonlySet<string>,
): LineVerdict =>
  validWords.has(line.words[index]?.split('(', 1)[0] ?? '')
    ? undefined
    : reportUnknownWord(line, index, category, validWords)

const checksByKeyword: ReadonlyMap<string, (line: Line, sectionKind: string) => LineVerdict> =
  new Map([
    [
      'timeout',
      (line: Line) =>
        checkWord(line, 1, 'timeout', keywords.timeouts) ??
        checkTime(line, 2) ??
        checkLength(line, 3),
    ],
    ['mode', (line) => checkWord(line, 1, 'mode', keywords.modes) ?? checkLength(line, 2)],
    ['option', (line) => checkWord(line, 1, 'option', keywords.options)],
    [
      'balance',
      (line) =>
        line.words.length > 1 ? checkWord(line, 1, 'algorithm', keywords.algorithms) : undefined,
    ],
    ['default-server', checkServerOptions],
    ['server', checkServer],
    ['bind', checkBind],
  ])

/**
 * Validates one line of a proxy section. All keywords are checked, but values only where they
 * affect a backend's availability.
 */
export const checkLine = (line: Line, sectionKind: string): LineVerdict => {
  const keyword = line.words[0] ?? ''
  if (line.words.some(hasPlaceholder)) return undefined
  if (!keywords.proxyKeywords.has(keyword)) {
    return reportUnknownWord(line, 0, 'keyword', [
      ...keywords.proxyKeywords,
      ...keywords.proxySections,
    ])
  }

  return checksByKeyword.get(keyword)?.(line, sectionKind)
}
