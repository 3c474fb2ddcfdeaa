import type { Mistake } from '../finding.js'
import { switches, written } from '../formats/command-line.js'
import { booleanOf, isPlaceholder, placeOfSetting, type Setting } from '../formats/setting.js'
import { strayMistakes } from '../formats/strays.js'
import { isAddress, urlOf } from '../formats/url.js'
import { yamlMistake } from '../formats/yaml.js'
import type { Rule } from '../program.js'
import { lacks, membersOf, peersIn, urlsIn, valueIn } from './member.js'
import type { Member } from './reader.js'

const stops = (setting: Pick<Setting, 'file' | 'line'>, message: string, ...correction: string[]): Mistake => ({
  ...placeOfSetting(setting),
  message,
  consequence: 'etcd exits at its start.',
  harm: 'cannot-start',
  correction,
})

const urlLists = /^(listen-(peer|client|metrics)|initial-advertise-peer|advertise-client)-urls$/
const numbers = /^(heartbeat-interval|election-timeout|snapshot-count|quota-backend-bytes|max-(snapshots|wals|request-bytes|txn-ops))$/
const withoutZeros = (text: string): string => text.replace(/(?<=[./])0+(?=\d)/g, '')

/** What is wrong with one URL, and the right one. */
const faultOf = (text: string, name: string): [fault: string, right: string] | undefined => {
  if (/^unixs?:/.test(text)) return undefined
  const url = urlOf(text)
  const port = name.includes('client') ? 2379 : 2380
  if (text === '') return ['has an empty entry', '']
  if (!url || !/^https?$/.test(url.scheme))
    return [`has "${text}", which is not of the form https://HOST:PORT`, `https://${url?.host || 'ADDRESS'}:${url?.port || port}`]
  if (!url.port || url.path)
    return [`has ${text}, which ${url.port ? 'has a path' : 'has no port'}`, `${url.scheme}://${url.host}:${url.port || port}`]
  if (!name.startsWith('listen') || isAddress(url.host) || url.host === 'localhost') return undefined
  if (isAddress(withoutZeros(`.${url.host}`).slice(1)))
    return [`has the address ${url.host}, and a leading zero is invalid`, withoutZeros(text)]
  // Such names are marks for a script to replace.
  if (/:\/\/.*[A-Z_]|\b(ip\d*|your|address|host(name)?)\b/.test(text)) return undefined
  return [`has "${url.host}", but etcd listens only on an IP address or localhost`, `${url.scheme}://ADDRESS:${url.port}`]
}

const valueMistake = (member: Member, name: string, setting: Setting): Mistake | undefined => {
  const { value } = setting
  const fix = (message: string, right: string): Mistake => stops(setting, `${name} ${message}.`, written(member, name, right))
  const matters = urlLists.test(name) || numbers.test(name) || switches.test(name) || /^initial-cluster(-state)?$/.test(name)
  if (!matters || value === '') return undefined
  if (/[“”‘’＂，：]/.test(value))
    return fix('has typographic quotes or punctuation, which stay in the value', value.replace(/[“”‘’＂]/g, '').normalize('NFKC'))
  if (name === 'initial-cluster-state')
    return /^(new|existing)$/.test(value) ? undefined : fix(`is "${value}", but must be new or existing`, 'new')
  if (numbers.test(name))
    return /^-?(\d[\d_]*|0x[\da-f]+)$/i.test(value)
      ? undefined
      : fix(`is "${value}", but must be a number without a unit`, /^\d+ms$/.test(value) ? value.slice(0, -2) : 'NUMBER')
  if (switches.test(name))
    return booleanOf(value) === undefined
      ? fix(`is "${value}", but must be true or false`, /^(no|off)$/i.test(value) ? 'false' : 'true')
      : undefined
  if (name === 'initial-cluster') {
    const nameless = peersIn(value).find((peer) => !peer.url)
    if (nameless) return fix(`has "${nameless.name}", which is not of the form NAME=URL`, 'NAME=https://ADDRESS:2380,...')
    const faults = peersIn(value).map((peer) => ({ ...peer, fault: faultOf(peer.url?.text ?? '', name) }))
    const first = faults.find(({ fault }) => fault)?.fault
    return first && fix(first[0], faults.map((peer) => `${peer.name}=${peer.fault?.[1] ?? peer.url?.text}`).join())
  }
  const urls = value.split(',').map((text) => ({ text: text.trim(), fault: faultOf(text.trim(), name) }))
  const first = urls.find(({ fault }) => fault)?.fault
  return (
    first &&
    fix(
      first[0],
      urls
        .map(({ text, fault }) => fault?.[1] ?? text)
        .filter(Boolean)
        .join(),
    )
  )
}

function* combinationMistakes(member: Member): Iterable<Mistake> {
  const { flags } = member
  const clients = flags.get('listen-client-urls')
  if (clients && member.form !== 'yaml' && lacks(member, 'advertise-client-urls'))
    yield stops(clients, 'listen-client-urls needs advertise-client-urls.', written(member, 'advertise-client-urls', clients.value))
  for (const [name, prefix] of [
    ['listen-client-urls', ''],
    ['listen-peer-urls', 'peer-'],
  ] as const) {
    const setting = flags.get(name)
    const missing = [`${prefix}cert-file`, `${prefix}key-file`].filter((one) => lacks(member, one))
    const isAutomatic = flags.has(`${prefix}auto-tls`) && booleanOf(flags.get(`${prefix}auto-tls`)?.value) !== false
    if (setting && missing.length > 0 && !isAutomatic && urlsIn(member, name).some(({ scheme }) => scheme === 'https'))
      yield stops(setting, `${name} uses https without ${missing.join(' and ')}.`, ...missing.map((one) => written(member, one, 'PATH')))
  }
  const peers = new Set(urlsIn(member, 'listen-peer-urls').map(({ host, port }) => `${host}:${port}`))
  const shared = urlsIn(member, 'listen-client-urls').find(({ host, port }) => peers.has(`${host}:${port}`))
  if (clients && shared && !flags.has('socket-reuse-port'))
    yield stops(
      clients,
      `Clients and peers both have ${shared.host}:${shared.port}.`,
      '# Use port 2379 for clients and port 2380 for peers.',
    )

  const msOf = (name: string, usual: number): number => (lacks(member, name) ? usual : Number(valueIn(member, name)))
  const [heartbeatMs, electionMs] = [msOf('heartbeat-interval', 100), msOf('election-timeout', 1000)]
  const timing = flags.get('election-timeout') ?? flags.get('heartbeat-interval')
  if (timing && (electionMs < 5 * heartbeatMs || electionMs > 50_000))
    yield stops(
      timing,
      `election-timeout is ${electionMs} ms, but must be between five times heartbeat-interval and 50000 ms.`,
      written(member, 'heartbeat-interval', '100'),
      written(member, 'election-timeout', '1000'),
    )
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
      for (const [name, setting] of member.flags) {
        const mistake = isPlaceholder(setting.value) ? undefined : valueMistake(member, name, setting)
        if (mistake) yield mistake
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
    for (const member of membersOf(site))
      for (const [name, setting] of member.flags) {
        if (!setting.comment) continue
        // Directly after a URL, the comment is a valid fragment.
        const isUrl = urlLists.test(name) || name === 'initial-cluster'
        const isFatal =
          numbers.test(name) || switches.test(name) || name === 'initial-cluster-state' || (isUrl && setting.comment === 'after text')
        yield {
          ...placeOfSetting(setting),
          message: `systemd adds the comment to the value of ${name}.`,
          consequence: isFatal ? 'etcd exits at its start.' : 'etcd gets another value than the one that you see.',
          harm: isFatal ? 'cannot-start' : undefined,
          correction: ['# Put the comment on a line of its own.', written(member, name, setting.value)],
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
        correction: [`# Remove ${member.doubled.map((name) => `--${name}`).join(', ')} from the command.`],
      }
    }
  },
}
