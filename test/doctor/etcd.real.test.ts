import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { etcdBinary, freePort } from '../client/support/etcd-cluster.js'
import { endChild } from '../end-child.js'
import { diagnose } from './samples.js'

const binary = etcdBinary()
type Flags = Record<string, string | undefined>

const started: { child: ChildProcess; folder: string }[] = []

afterEach(async () => {
  for (const { child, folder } of started.splice(0)) {
    await endChild(child)
    rmSync(folder, { recursive: true, force: true })
  }
})

const wordsOf = (flags: Flags): string[] =>
  Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : `--${name}=${value}`,
  )

const findingsFor = (words: string[], environment = '') =>
  diagnose([
    {
      path: 'etcd.service',
      text: `[Service]\nEnvironment=${environment}\nExecStart=/bin/etcd ${words.join(' ')}\nRestart=always\n`,
    },
  ]).findings

const start = (words: string[], env = {}) => {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-doctor-etcd-'))
  const child = spawn(binary, [`--data-dir=${folder}`, ...words], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env,
  })

  started.push({ child, folder })
  let log = ''
  child.stderr.on('data', (chunk) => {
    log += chunk
  })

  return { child, ended: once(child, 'close').then(([status]) => ({ status, log })) }
}

/** Each member has an address of its own on loopback. */
const cluster = async (count: number): Promise<Flags[]> => {
  const client = await freePort()
  let peer = client
  while (peer === client) peer = await freePort()

  const numbers = Array.from({ length: count }, (_, i) => i + 1)
  const url = (n: number, port: number) => `http://127.0.32.${n}:${port}`
  return numbers.map((n) => ({
    name: `e${n}`,
    'listen-client-urls': url(n, client),
    'advertise-client-urls': url(n, client),
    'listen-peer-urls': url(n, peer),
    'initial-advertise-peer-urls': url(n, peer),
    'initial-cluster': numbers.map((number) => `e${number}=${url(number, peer)}`).join(),
  }))
}

const writes = (member: Flags): Promise<boolean> =>
  fetch(`${member['advertise-client-urls']}/v3/kv/put`, {
    method: 'POST',
    body: '{"key":"YQ==","value":"YQ=="}',
    signal: AbortSignal.timeout(3000),
  }).then(
    ({ ok }) => ok,
    () => false,
  )

const untilItWrites = (member: Flags) =>
  expect.poll(() => writes(member), { timeout: 120_000, interval: 100 }).toBe(true)

describe.skipIf(!binary)('the real etcd', () => {
  const mistakes: [string, (sound: Flags) => Flags, RegExp, string[]?][] = [
    ['the state exist', () => ({ 'initial-cluster-state': 'exist' }), /invalid value "exist"/],
    ['a leading zero', () => ({ 'listen-client-urls': 'http://127.0.0.01:2379' }), /expected IP/],
    [
      'a name to listen on',
      () => ({ 'listen-client-urls': 'http://e1.invalid:2379' }),
      /expected IP/,
    ],
    ['no port', () => ({ 'advertise-client-urls': 'http://127.0.0.1' }), /host:port/],
    ['no scheme', () => ({ 'advertise-client-urls': '127.0.0.1:2379' }), /invalid value/],
    [
      'a path',
      () => ({ 'advertise-client-urls': 'http://127.0.0.1:2379/' }),
      /must not contain a path/,
    ],
    [
      'a comma at the end',
      () => ({ 'advertise-client-urls': 'http://127.0.0.1:2379,' }),
      /invalid value/,
    ],
    [
      'typographic quotes',
      () => ({ 'advertise-client-urls': '”http://127.0.0.1:2379”' }),
      /invalid value/,
    ],
    [
      'no advertised client URL',
      () => ({ 'advertise-client-urls': undefined }),
      /advertise-client-urls is required/,
    ],
    [
      'https without a certificate',
      (sound) => ({ 'listen-client-urls': sound['listen-client-urls'].replace('http', 'https') }),
      /TLS key/,
    ],
    [
      'one port twice',
      (sound) => ({ 'listen-client-urls': sound['listen-peer-urls'] }),
      /already in use/,
    ],
    ['a unit', () => ({ 'heartbeat-interval': '100ms' }), /invalid value/],
    ['a short election', () => ({ 'heartbeat-interval': '500' }), /at least as 5 times/],
    ['a long election', () => ({ 'election-timeout': '60000' }), /too long/],
    ['yes for true', () => ({ 'pre-vote': 'yes' }), /invalid boolean/],
    ['a value after a switch', () => ({}), /not a valid flag/, ['--pre-vote', 'true']],
    ['a long dash', () => ({}), /not a valid flag/, ['–pre-vote']],
    [
      'a member without a name',
      (sound) => ({ 'initial-cluster': sound['initial-cluster'].replace('e3=', '') }),
      /URL scheme/,
    ],
    ['an unknown name', () => ({ name: 'other' }), /couldn't find local name/],
    [
      'one URL twice',
      (sound) => ({ 'initial-cluster': sound['initial-cluster'].replace('32.3', '32.2') }),
      /duplicate url/,
    ],
  ]

  it.each(mistakes)('exits with %s, as doctor says', async (_, change, reason, more = []) => {
    const [sound] = await cluster(3)
    const words = [...wordsOf({ ...sound, ...change(sound) }), ...more]
    expect(findingsFor(words)[0]?.harm).toBe('cannot-start')

    const { status, log } = await start(words).ended
    expect([status > 0, log]).toEqual([true, expect.stringMatching(reason)])
  })

  it('exits if a flag and a variable set the same thing', async () => {
    const words = wordsOf((await cluster(3))[0])
    expect(findingsFor(words, 'ETCD_NAME=e1').map(({ rule }) => rule)).toEqual(['etcd/set-twice'])
    expect((await start(words, { ETCD_NAME: 'e1' }).ended).log).toContain(
      'conflicting environment variable',
    )
  })

  it("exits with another member's address, and joins with the corrected line", async () => {
    const [first, second] = await cluster(3)
    const wrong = wordsOf({
      ...first,
      'initial-advertise-peer-urls': first['listen-peer-urls'].replace('32.1', '32.9'),
    })
    const [finding] = findingsFor(wrong)

    expect(finding).toMatchObject({ rule: 'etcd/peer-mismatch', harm: 'cannot-start' })
    expect((await start(wrong).ended).log).toContain('missing from --initial-advertise-peer-urls')

    const corrected = finding.correction.at(-1).split(' ').slice(1)
    expect(findingsFor(corrected)).toEqual([])

    for (const words of [corrected, wordsOf(second)]) start(words)
    await untilItWrites(first)
  })

  it('of two members stops until the lost one is back', async () => {
    const members = await cluster(2)
    expect(findingsFor(wordsOf(members[0]))).toMatchObject([
      { rule: 'etcd/quorum', outages: [{ span: 'until repaired' }, {}] },
    ])

    const [, { child }] = members.map((member) => start(wordsOf(member)))
    await untilItWrites(members[0])
    child.kill('SIGSTOP')
    // Together longer than any election.
    expect([await writes(members[0]), await writes(members[0])].at(-1)).toBe(false)

    child.kill('SIGCONT')
    await untilItWrites(members[0])
  })

  it('of three members goes on without one', async () => {
    const members = await cluster(3)
    expect(findingsFor(wordsOf(members[0]))).toEqual([])

    const [, { child }] = members.map((member) => start(wordsOf(member)))
    for (const member of members) await untilItWrites(member)
    await endChild(child)
    await untilItWrites(members[0])
  })
})
