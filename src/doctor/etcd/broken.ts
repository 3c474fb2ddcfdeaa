import type { Mistake } from '../finding.js'
import { switches, written } from '../formats/command-line.js'
import { replaceLine, setFlags } from '../formats/set-flags.js'
import {
  booleanOf,
  isPlaceholder,
  linesOf,
  placeOfSetting,
  type Setting,
} from '../formats/setting.js'
import { strayMistakes } from '../formats/strays.js'
import { isAddress, urlOf } from '../formats/url.js'
import { yamlMistake } from '../formats/yaml.js'
import type { Rule } from '../program.js'
import { lacks, membersOf, peersIn, urlsIn, valueIn } from './member.js'
import type { Member } from './reader.js'

const stops = (
  setting: Pick<Setting, 'file' | 'line'>,
  message: string,
  ...correction: string[]
): Mistake => ({
  ...placeOfSetting(setting),
  message,
  consequence: 'etcd exits at its start.',
  harm: 'cannot-start',
  correction,
})

const urlLists = /^(listen-(peer|client|metrics)|initial-advertise-peer|advertise-client)-urls$/

const numbers =
  /^(heartbeat-interval|election-timeout|snapshot-count|quota-backend-bytes|max-(snapshots|wals|request-bytes|txn-ops))$/

const withoutZeros = (text: string): string => text.replace(/(?<=[./])0+(?=\d)/g, '')

/** The defaults of etcd, but only in place of a value that is unsuitable. */
const repairTiming = (heartbeatMs: number, electionMs: number): Record<string, string> => {
  const keepsHeartbeat = heartbeatMs > 0 && heartbeatMs < 100
  const keepsElection = electionMs >= 500 && electionMs <= 3000

  return {
    'heartbeat-interval': String(keepsHeartbeat ? heartbeatMs : 100),
    'election-timeout': String(keepsElection ? electionMs : 1000),
  }
}

/** What is wrong with one URL, and the right one. */
const faultOf = (text: string, name: string): [fault: string, right: string] | undefined => {
  if (/^unixs?:/.test(text)) return undefined

  const url = urlOf(text)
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
  if (isAddress(withoutZeros(`.${url.host}`).slice(1))) {
    return [`has the address ${url.host}, and a leading zero is invalid`, withoutZeros(text)]
  }
  // Such names are marks for a script to replace.
  if (/:\/\/.*[A-Z_]|\b(ip\d*|your|address|host(name)?)\b/.test(text)) return undefined

  return [
    `has "${url.host}", but etcd listens only on an IP address or localhost`,
    `${url.scheme}://ADDRESS:${url.port}`,
  ]
}

/** What is wrong with a value, and the right one. */
const valueFault = (name: string, value: string): [fault: string, right: string] | undefined => {
  const matters =
    urlLists.test(name) ||
    numbers.test(name) ||
    switches.test(name) ||
    /^initial-cluster(-state)?$/.test(name)
  if (!matters || value === '' || isPlaceholder(value)) return undefined
  if (name === 'initial-cluster-state') {
    return /^(new|existing)$/.test(value)
      ? undefined
      : [
          `is "${value}", but must be new or existing`,
          /^(ex|old|join)/i.test(value) ? 'existing' : 'new',
        ]
  }

  if (numbers.test(name)) {
    return /^-?(\d[\d_]*|0x[\da-f]+)$/i.test(value)
      ? undefined
      : [
          `is "${value}", but must be a number without a unit`,
          /^\d+ms$/.test(value) ? value.slice(0, -2) : 'NUMBER',
        ]
  }

  if (switches.test(name)) {
    return booleanOf(value) === undefined
      ? [
          `is "${value}", but must be true or false`,
          /^(no?|off|f|dis)/i.test(value) ? 'false' : 'true',
        ]
      : undefined
  }

  if (name === 'initial-cluster') {
    const nameless = peersIn(value).find((peer) => !peer.url)
    if (nameless) {
      return [
        `has "${nameless.name}", which is not of the form NAME=URL`,
        'NAME=https://ADDRESS:2380,...',
      ]
    }

    const faults = peersIn(value).map((peer) => ({
      ...peer,
      fault: faultOf(peer.url?.text ?? '', name),
    }))
    const first = faults.find(({ fault }) => fault)?.fault

    return (
      first && [
        first[0],
        faults.map((peer) => `${peer.name}=${peer.fault?.[1] ?? peer.url?.text}`).join(),
      ]
    )
  }

  const urls = value
    .split(',')
    .map((text) => ({ text: text.trim(), fault: faultOf(text.trim(), name) }))
  const first = urls.find(({ fault }) => fault)?.fault
  const right = urls.map(({ text, fault }) => fault?.[1] ?? text).filter(Boolean)

  return first && [first[0], right.join()]
}

/** A variable whose line has nothing else, apart from a comment. */
const isOwnLine = ({ file, line }: Setting): boolean =>
  /^ETCD_\w+=(?!["'][^"']*$).*[^\\]$/.test(linesOf(file)[line - 1]?.trim() ?? '')

/** One finding for all lines of a file, each with the value that is right in all respects. */
const typographicMistakes = (member: Member): Mistake[] => {
  const settings = member.typographic.flatMap((name) => {
    const setting = member.flags.get(name)
    return setting
      ? { name, setting, right: valueFault(name, setting.value)?.[1] ?? setting.value }
      : []
  })

  const home = settings[0]?.setting
  if (!home) return []

  const correction = settings.flatMap(({ name, setting, right }) =>
    isOwnLine(setting)
      ? replaceLine(home, setting, written(member, name, right))
      : ['# Set:', written(member, name, right)],
  )

  const names = settings.map(({ name }) => name).join(', ')
  return [
    stops(home, `Typographic quotes or punctuation stay in the value of ${names}.`, ...correction),
  ]
}

function* combinationMistakes(member: Member): Iterable<Mistake> {
  const { flags } = member
  const clients = flags.get('listen-client-urls')
  if (clients && member.form !== 'yaml' && lacks(member, 'advertise-client-urls')) {
    yield stops(
      clients,
      'listen-client-urls needs advertise-client-urls.',
      written(member, 'advertise-client-urls', clients.value),
    )
  }

  for (const [name, prefix] of [
    ['listen-client-urls', ''],
    ['listen-peer-urls', 'peer-'],
  ] as const) {
    const setting = flags.get(name)
    const missing = [`${prefix}cert-file`, `${prefix}key-file`].filter((one) => lacks(member, one))
    const isAutomatic =
      flags.has(`${prefix}auto-tls`) && booleanOf(flags.get(`${prefix}auto-tls`)?.value) !== false
    if (
      setting &&
      missing.length > 0 &&
      !isAutomatic &&
      urlsIn(member, name).some(({ scheme }) => scheme === 'https')
    ) {
      yield stops(
        setting,
        `${name} uses https without ${missing.join(' and ')}.`,
        ...missing.map((one) => written(member, one, 'PATH')),
      )
    }
  }

  const peers = new Set(
    urlsIn(member, 'listen-peer-urls').map(({ host, port }) => `${host}:${port}`),
  )
  const shared = urlsIn(member, 'listen-client-urls').find(({ host, port }) =>
    peers.has(`${host}:${port}`),
  )
  if (clients && shared && !flags.has('socket-reuse-port')) {
    yield stops(
      clients,
      `Clients and peers both have ${shared.host}:${shared.port}.`,
      '# Use port 2379 for clients and port 2380 for peers.',
    )
  }

  const msOf = (name: string, usual: number): number =>
    lacks(member, name) ? usual : Number(valueIn(member, name))

  const [heartbeatMs, electionMs] = [
    msOf('heartbeat-interval', 100),
    msOf('election-timeout', 1000),
  ]
  const timing = flags.get('election-timeout') ?? flags.get('heartbeat-interval')
  if (timing && (electionMs < 5 * heartbeatMs || electionMs > 50_000)) {
    yield stops(
      timing,
      `election-timeout is ${electionMs} ms, but must be between five times heartbeat-interval and 50000 ms.`,
      ...setFlags(member, timing, repairTiming(heartbeatMs, electionMs)),
    )
  }
}

export const broken: Rule = {
  id: 'etcd/broken',
  title: 'etcd rejects a setting',
  explanation: `etcd exits at once if a value is invalid: a URL without scheme or port, a name or a leading zero in an address to listen on,
typographic quotes, a state other than new or existing, https without a certificate, or an election timeout below five
heartbeats. It also exits if a word of its command belongs to no flag.`,
  *check(site) {
    for (const member of membersOf(site)) {
      if (member.syntaxError) yield yamlMistake(member.syntaxError)
      yield* strayMistakes(member)
      yield* typographicMistakes(member)

      for (const [name, setting] of member.flags) {
        const [fault, right = ''] =
          (member.typographic.includes(name) ? undefined : valueFault(name, setting.value)) ?? []
        if (fault) {
          yield stops(setting, `${name} ${fault}.`, ...setFlags(member, setting, { [name]: right }))
        }
      }

      yield* combinationMistakes(member)
    }
  },
}

export const commentInValue: Rule = {
  id: 'etcd/comment-in-value',
  title: 'A comment becomes a part of a value',
  explanation: `In an environment file, systemd knows comments only at the start of a line. Text after a value is added to the value.`,
  *check(site) {
    for (const member of membersOf(site)) {
      for (const [name, setting] of member.flags) {
        if (!setting.comment || member.typographic.includes(name)) continue

        // Directly after a URL, the comment is a valid fragment.
        const isUrl = urlLists.test(name) || name === 'initial-cluster'
        const isFatal =
          numbers.test(name) ||
          switches.test(name) ||
          name === 'initial-cluster-state' ||
          (isUrl && setting.comment === 'after text')

        yield {
          ...placeOfSetting(setting),
          message: `systemd adds the comment to the value of ${name}.`,
          consequence: isFatal
            ? 'etcd exits at its start.'
            : 'etcd gets another value than the one that you see.',
          harm: isFatal ? 'cannot-start' : undefined,
          correction: [
            '# Put the comment on a line of its own.',
            ...(isOwnLine(setting)
              ? replaceLine(setting, setting, written(member, name, setting.value))
              : [written(member, name, setting.value)]),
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
    for (const member of membersOf(site)) {
      if (member.doubled.length === 0) continue

      yield {
        ...placeOfSetting(member),
        message: `Both a flag and a variable set ${member.doubled.join(', ')}.`,
        consequence: 'etcd 3.4 and later exit at their start.',
        correction: [
          '# First compare both values in `systemctl cat etcd` and its environment file. If they are equal:',
          `# Remove ${member.doubled.map((name) => `--${name}`).join(', ')} from the command.`,
        ],
      }
    }
  },
}
