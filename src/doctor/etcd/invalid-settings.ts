// Doctor rules for etcd settings that are malformed or contradict each other, which usually makes
// etcd exit at startup.

import type { Rule } from '../analyzer.js'
import type { Mistake } from '../finding.js'
import { booleanFlags, formatSetting } from '../formats/command-line.js'
import { replaceLine, setFlags } from '../formats/set-flags.js'
import {
  getSourceLines,
  isPlaceholder,
  locateSetting,
  parseGoBoolean,
  type Setting,
} from '../formats/setting.js'
import { findStrayArguments } from '../formats/stray-arguments.js'
import { isAddress, parseLenientUrl } from '../formats/url.js'
import { toYamlMistake } from '../formats/yaml.js'
import {
  getMemberUrls,
  getMemberValue,
  isFlagUnset,
  listConfiguredMembers,
  parseInitialCluster,
} from './member.js'
import type { MemberConfig } from './reader.js'

const buildStartupMistake = (
  setting: Pick<Setting, 'file' | 'line'>,
  message: string,
  ...correction: string[]
): Mistake => ({
  ...locateSetting(setting),
  message,
  consequence: 'etcd exits at its start.',
  harm: 'cannot-start',
  correction,
})

const urlListFlags = /^(listen-(peer|client|metrics)|initial-advertise-peer|advertise-client)-urls$/

const numericFlags =
  /^(heartbeat-interval|election-timeout|snapshot-count|quota-backend-bytes|max-(snapshots|wals|request-bytes|txn-ops))$/

const withoutLeadingZeros = (text: string): string => text.replace(/(?<=[./])0+(?=\d)/g, '')

/** Replaces unsuitable timing values with etcd's defaults, and keeps the others. */
const repairTiming = (heartbeatMs: number, electionMs: number): Record<string, string> => {
  const keepsHeartbeat = heartbeatMs > 0 && heartbeatMs < 100
  const keepsElection = electionMs >= 500 && electionMs <= 3000

  return {
    'heartbeat-interval': String(keepsHeartbeat ? heartbeatMs : 100),
    'election-timeout': String(keepsElection ? electionMs : 1000),
  }
}

type ValueProblem = [description: string, correctedValue: string]

const validateUrl = (text: string, name: string): ValueProblem | undefined => {
  if (/^unixs?:/.test(text)) return undefined

  const url = parseLenientUrl(text)
  const port = name.includes('client') ? 2379 : 2380
  if (text === '') return ['has an empty entry', '']
  if (!url || !/^https?$/.test(url.scheme)) {
    return [
      `has "${text}", which is not of the form https://HOST:PORT`,
      `https://${url?.host || 'ADDRESS'}:${url?.port || port}`,
    ]
  }

  if (!url.port || url.path) {
    return [
      `has ${text}, which ${url.port ? 'has a path' : 'has no port'}`,
      `${url.scheme}://${url.host}:${url.port || port}`,
    ]
  }

  if (!name.startsWith('listen') || isAddress(url.host) || url.host === 'localhost') {
    return undefined
  }
  if (isAddress(withoutLeadingZeros(`.${url.host}`).slice(1))) {
    return [`has the address ${url.host}, and a leading zero is invalid`, withoutLeadingZeros(text)]
  }
  // Such names are placeholders for a script to replace.
  if (/:\/\/.*[A-Z_]|\b(ip\d*|your|address|host(name)?)\b/.test(text)) return undefined

  return [
    `has "${url.host}", but etcd listens only on an IP address or localhost`,
    `${url.scheme}://ADDRESS:${url.port}`,
  ]
}

const validateClusterState = (value: string): ValueProblem | undefined => {
  if (/^(new|existing)$/.test(value)) return undefined

  const correctedValue = /^(ex|old|join)/i.test(value) ? 'existing' : 'new'
  return [`is "${value}", but must be new or existing`, correctedValue]
}

const validateNumber = (value: string): ValueProblem | undefined => {
  if (/^-?(\d[\d_]*|0x[\da-f]+)$/i.test(value)) return undefined

  const correctedValue = /^\d+ms$/.test(value) ? value.slice(0, -2) : 'NUMBER'
  return [`is "${value}", but must be a number without a unit`, correctedValue]
}

const validateBoolean = (value: string): ValueProblem | undefined => {
  if (parseGoBoolean(value) !== undefined) return undefined

  const correctedValue = /^(no?|off|f|dis)/i.test(value) ? 'false' : 'true'
  return [`is "${value}", but must be true or false`, correctedValue]
}

const validateInitialCluster = (value: string): ValueProblem | undefined => {
  const malformedPeer = parseInitialCluster(value).find((peer) => !peer.url)
  if (malformedPeer) {
    return [
      `has "${malformedPeer.name}", which is not of the form NAME=URL`,
      'NAME=https://ADDRESS:2380,...',
    ]
  }

  const peers = parseInitialCluster(value).map((peer) => ({
    ...peer,
    problem: validateUrl(peer.url?.text ?? '', 'initial-cluster'),
  }))
  const firstProblem = peers.find(({ problem }) => problem)?.problem
  if (!firstProblem) return undefined

  const correctedPeers = peers.map((peer) => `${peer.name}=${peer.problem?.[1] ?? peer.url?.text}`)
  return [firstProblem[0], correctedPeers.join()]
}

const validateUrlList = (name: string, value: string): ValueProblem | undefined => {
  const urls = value
    .split(',')
    .map((text) => ({ text: text.trim(), problem: validateUrl(text.trim(), name) }))
  const firstProblem = urls.find(({ problem }) => problem)?.problem
  if (!firstProblem) return undefined

  const correctedUrls = urls.map(({ text, problem }) => problem?.[1] ?? text).filter(Boolean)
  return [firstProblem[0], correctedUrls.join()]
}

const validateValue = (name: string, value: string): ValueProblem | undefined => {
  const hasKnownFormat =
    urlListFlags.test(name) ||
    numericFlags.test(name) ||
    booleanFlags.test(name) ||
    /^initial-cluster(-state)?$/.test(name)
  if (!hasKnownFormat || value === '' || isPlaceholder(value)) return undefined

  if (name === 'initial-cluster-state') return validateClusterState(value)
  if (numericFlags.test(name)) return validateNumber(value)
  if (booleanFlags.test(name)) return validateBoolean(value)
  if (name === 'initial-cluster') return validateInitialCluster(value)
  return validateUrlList(name, value)
}

/** A variable whose line has nothing else, apart from a comment. */
const isAloneOnLine = ({ file, line }: Setting): boolean =>
  /^ETCD_\w+=(?!["'][^"']*$).*[^\\]$/.test(getSourceLines(file)[line - 1]?.trim() ?? '')

/** Reports all affected lines in one finding. The suggested values also fix any other problem. */
const findTypographicMistakes = (member: MemberConfig): Mistake[] => {
  const settings = member.typographic.flatMap((name) => {
    const setting = member.flags.get(name)
    return setting
      ? { name, setting, correctedValue: validateValue(name, setting.value)?.[1] ?? setting.value }
      : []
  })

  const firstSetting = settings[0]?.setting
  if (!firstSetting) return []

  const correction = settings.flatMap(({ name, setting, correctedValue }) =>
    isAloneOnLine(setting)
      ? replaceLine(firstSetting, setting, formatSetting(member, name, correctedValue))
      : ['# Set:', formatSetting(member, name, correctedValue)],
  )

  const names = settings.map(({ name }) => name).join(', ')
  return [
    buildStartupMistake(
      firstSetting,
      `Typographic quotes or punctuation stay in the value of ${names}.`,
      ...correction,
    ),
  ]
}

function* findMissingAdvertiseUrls(member: MemberConfig): Iterable<Mistake> {
  const { flags } = member
  const clientUrls = flags.get('listen-client-urls')
  if (clientUrls && member.form !== 'yaml' && isFlagUnset(member, 'advertise-client-urls')) {
    yield buildStartupMistake(
      clientUrls,
      'listen-client-urls needs advertise-client-urls.',
      formatSetting(member, 'advertise-client-urls', clientUrls.value),
    )
  }
}

function* findMissingTlsFiles(member: MemberConfig): Iterable<Mistake> {
  const { flags } = member
  for (const [name, prefix] of [
    ['listen-client-urls', ''],
    ['listen-peer-urls', 'peer-'],
  ] as const) {
    const setting = flags.get(name)
    const missing = [`${prefix}cert-file`, `${prefix}key-file`].filter((flag) =>
      isFlagUnset(member, flag),
    )
    const usesAutoTls =
      flags.has(`${prefix}auto-tls`) &&
      parseGoBoolean(flags.get(`${prefix}auto-tls`)?.value) !== false
    if (
      setting &&
      missing.length > 0 &&
      !usesAutoTls &&
      getMemberUrls(member, name).some(({ scheme }) => scheme === 'https')
    ) {
      yield buildStartupMistake(
        setting,
        `${name} uses https without ${missing.join(' and ')}.`,
        ...missing.map((flag) => formatSetting(member, flag, 'PATH')),
      )
    }
  }
}

function* findSharedListenAddress(member: MemberConfig): Iterable<Mistake> {
  const { flags } = member
  const clientUrls = flags.get('listen-client-urls')
  const peerAddresses = new Set(
    getMemberUrls(member, 'listen-peer-urls').map(({ host, port }) => `${host}:${port}`),
  )
  const sharedUrl = getMemberUrls(member, 'listen-client-urls').find(({ host, port }) =>
    peerAddresses.has(`${host}:${port}`),
  )
  if (clientUrls && sharedUrl && !flags.has('socket-reuse-port')) {
    yield buildStartupMistake(
      clientUrls,
      `Clients and peers both have ${sharedUrl.host}:${sharedUrl.port}.`,
      '# Use port 2379 for clients and port 2380 for peers.',
    )
  }
}

function* findInvalidElectionTimeout(member: MemberConfig): Iterable<Mistake> {
  const { flags } = member
  const getMilliseconds = (name: string, defaultMs: number): number =>
    isFlagUnset(member, name) ? defaultMs : Number(getMemberValue(member, name))

  const heartbeatMs = getMilliseconds('heartbeat-interval', 100)
  const electionMs = getMilliseconds('election-timeout', 1000)
  const timing = flags.get('election-timeout') ?? flags.get('heartbeat-interval')
  if (timing && (electionMs < 5 * heartbeatMs || electionMs > 50_000)) {
    yield buildStartupMistake(
      timing,
      `election-timeout is ${electionMs} ms, but must be between five times heartbeat-interval and 50000 ms.`,
      ...setFlags(member, timing, repairTiming(heartbeatMs, electionMs)),
    )
  }
}

export const invalidEtcdSetting: Rule = {
  id: 'etcd/broken',
  title: 'etcd rejects a setting',
  explanation: `etcd exits at once if a value is invalid: a URL without scheme or port, a name or a leading zero in an address to listen on,
typographic quotes, a state other than new or existing, https without a certificate, or an election timeout below five
heartbeats. It also exits if a command-line argument belongs to no flag.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      if (member.syntaxError) yield toYamlMistake(member.syntaxError)
      yield* findStrayArguments(member)
      yield* findTypographicMistakes(member)

      for (const [name, setting] of member.flags) {
        if (member.typographic.includes(name)) continue

        const [problem, correctedValue = ''] = validateValue(name, setting.value) ?? []
        if (problem) {
          yield buildStartupMistake(
            setting,
            `${name} ${problem}.`,
            ...setFlags(member, setting, { [name]: correctedValue }),
          )
        }
      }

      yield* findMissingAdvertiseUrls(member)
      yield* findMissingTlsFiles(member)
      yield* findSharedListenAddress(member)
      yield* findInvalidElectionTimeout(member)
    }
  },
}

export const commentInValue: Rule = {
  id: 'etcd/comment-in-value',
  title: 'A comment becomes a part of a value',
  explanation: `In an environment file, systemd recognises comments only at the start of a line. Text after a value is added to the value.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      for (const [name, setting] of member.flags) {
        if (!setting.comment || member.typographic.includes(name)) continue

        // After a quoted URL, the comment becomes a valid URL fragment, so etcd still starts.
        const isUrl = urlListFlags.test(name) || name === 'initial-cluster'
        const isFatal =
          numericFlags.test(name) ||
          booleanFlags.test(name) ||
          name === 'initial-cluster-state' ||
          (isUrl && setting.comment === 'after text')

        yield {
          ...locateSetting(setting),
          message: `systemd adds the comment to the value of ${name}.`,
          consequence: isFatal
            ? 'etcd exits at its start.'
            : 'etcd gets a different value from the one that you see.',
          harm: isFatal ? 'cannot-start' : undefined,
          correction: [
            '# Put the comment on a line of its own.',
            ...(isAloneOnLine(setting)
              ? replaceLine(setting, setting, formatSetting(member, name, setting.value))
              : [formatSetting(member, name, setting.value)]),
          ],
        }
      }
    }
  },
}

export const setTwice: Rule = {
  id: 'etcd/set-twice',
  title: 'A flag and a variable set the same thing',
  explanation: `etcd reads ETCD_NAME and the other variables by itself. Since version 3.4, it exits if a flag sets the same thing, even to the
same value. This is a warning because the files do not show the version.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      if (member.flagsSetTwice.length === 0) continue

      yield {
        ...locateSetting(member),
        message: `Both a flag and a variable set ${member.flagsSetTwice.join(', ')}.`,
        consequence: 'etcd 3.4 and later exit at their start.',
        correction: [
          '# First compare both values in `systemctl cat etcd` and its environment file. If they are equal:',
          `# Remove ${member.flagsSetTwice.map((name) => `--${name}`).join(', ')} from the command.`,
        ],
      }
    }
  },
}
