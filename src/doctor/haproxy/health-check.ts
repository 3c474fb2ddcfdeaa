// Derives a server's effective haproxy health check from its options, its backend's `option`,
// `http-check` and `tcp-check` lines, and haproxy's defaults.

import type { ProxyCheck } from '../proxy/summary.js'
import {
  findEffectiveLine,
  findOwnLines,
  findSetting,
  getInheritanceChain,
  type Line,
  type Section,
} from './config.js'
import type { Server } from './servers.js'
import { parseHaproxyTime } from './tokens.js'

const checkOption =
  /^(httpchk|ssl-hello-chk|tcp-check|external-check|smtpchk|(ldap|mysql|pgsql|redis|spop)-check)$/

/** Whether a line selects the kind of check. The last such line wins. */
export const selectsCheck = (words: readonly string[]): boolean =>
  words[0] === 'option' && checkOption.test(words[1] ?? '')

export interface HealthCheck extends ProxyCheck {
  /** The server and backend that run the check, as opposed to those that only `track` it. */
  server: Server
  section: Section
  /** The line that selects the kind of check. */
  option: Line | undefined
  /** The line with the path of an HTTP check. */
  request: Line | undefined
  method: string
  expect: Line | undefined
  usesTls: boolean
  /** The check goes to the API server's own port. */
  isDirect: boolean
  /** The check presents a certificate or a token. */
  authenticates: boolean
}

/** A timeout of a section: Infinity if there is none, NaN if it cannot be read. */
export const getSectionTimeoutMs = (section: Section, name: string): number => {
  const line = findSetting(section, 'timeout', name)
  const ms = line ? parseHaproxyTime(line.words[2]) : 0
  return ms === 0 ? Number.POSITIVE_INFINITY : ms
}

/** A section with its own rules for a check does not inherit any. */
const findRuleLines = (section: Section, keyword: string): Line[] =>
  getInheritanceChain(section)
    .map((ancestor) => findOwnLines(ancestor, keyword))
    .findLast((lines) => lines.length > 0) ?? []

const getWordAfter = (line: Line | undefined, word: string): string | undefined =>
  line?.words.includes(word) ? line.words[line.words.indexOf(word) + 1] : undefined

const getTiming = (section: Section, { options }: Server): Omit<ProxyCheck, 'kind'> => {
  const getTime = (name: string, fallback: number): number =>
    options.has(name) ? parseHaproxyTime(options.get(name)?.value) : fallback

  const intervalMs = getTime('inter', 2000)
  // Without `timeout check`, the interval is the limit of the whole check. With it, `timeout
  // connect` also limits the handshake.
  const limitMs = Number.isFinite(getSectionTimeoutMs(section, 'check'))
    ? getSectionTimeoutMs(section, 'connect')
    : intervalMs

  return {
    intervalMs,
    fastIntervalMs: getTime('fastinter', intervalMs),
    downIntervalMs: getTime('downinter', intervalMs),
    timeoutMs: Math.min(intervalMs, limitMs),
    fall: Number.parseInt(options.get('fall')?.value ?? '3', 10),
    rise: Number.parseInt(options.get('rise')?.value ?? '2', 10),
  }
}

const classifyCheck = (
  name: string,
  rules: readonly Line[],
  usesTls: boolean,
): ProxyCheck['kind'] => {
  if (name === 'httpchk') return 'http'
  if (name === 'ssl-hello-chk') return 'hello'
  if (name !== 'tcp-check' || rules.some(({ words }) => words[1]?.startsWith('send'))) {
    return 'custom'
  }

  return usesTls ? 'handshake' : 'connect'
}

/** Returns the health check configured for a server, without following `track`. */
export const getHealthCheck = (section: Section, server: Server): HealthCheck | undefined => {
  const { options } = server
  if (!options.has('check')) return undefined

  const option = findEffectiveLine(section, selectsCheck)
  const name = option?.words[1] ?? 'tcp-check'
  const rules = findRuleLines(section, name === 'httpchk' ? 'http-check' : 'tcp-check')
  const findRule = (action: string): Line | undefined =>
    rules.findLast(({ words }) => words[1] === action)

  const connect = findRule('connect')
  const send = findRule('send')
  const port = getWordAfter(connect, 'port') ?? options.get('port')?.value
  const serverEnablesTls =
    options.has('check-ssl') || (options.has('ssl') && !options.has('port') && !options.has('addr'))
  const usesTls =
    connect && !connect.words.includes('default')
      ? connect.words.includes('ssl') || options.has('check-ssl')
      : serverEnablesTls
  const kind =
    options.has('agent-check') || options.has('healthcheck')
      ? 'custom'
      : classifyCheck(name, rules, usesTls)

  const optionArgs = option?.words.slice(2) ?? []
  const uri = getWordAfter(send, 'uri') ?? getWordAfter(send, 'uri-lf')
  return {
    ...getTiming(section, server),
    kind,
    ...(kind === 'http' && { path: uri ?? optionArgs[1] ?? optionArgs[0] ?? '/' }),
    method:
      getWordAfter(send, 'meth') ?? (optionArgs.length > 1 ? (optionArgs[0] ?? '') : 'OPTIONS'),
    server,
    section,
    option,
    request: uri ? send : option,
    expect: findRule('expect'),
    usesTls,
    isDirect:
      (port === undefined || port === server.portText) &&
      !options.has('addr') &&
      !connect?.words.includes('addr'),
    authenticates:
      options.has('crt') ||
      [option, send].some((line) => /authorization/i.test(line?.words.join(' ') ?? '')),
  }
}
