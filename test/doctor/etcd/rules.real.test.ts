import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { etcdBinary, freePort } from '../../client/support/etcd-cluster.js'
import { killChildProcess } from '../../support/kill-child.js'
import { diagnose } from '../support/samples.js'

const binary = etcdBinary()
type Flags = Record<string, string | undefined>

const processes: { child: ChildProcess; directory: string }[] = []

afterEach(async () => {
  for (const { child, directory } of processes.splice(0)) {
    await killChildProcess(child)
    rmSync(directory, { recursive: true, force: true })
  }
})

const toArgs = (flags: Flags): string[] =>
  Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : `--${name}=${value}`,
  )

const listFindings = (args: string[], environment = '') =>
  diagnose([
    {
      path: 'etcd.service',
      text: `[Service]\nEnvironment=${environment}\nExecStart=/bin/etcd ${args.join(' ')}\nRestart=always\n`,
    },
  ]).findings

const start = (args: string[], env = {}) => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-doctor-etcd-'))
  const child = spawn(binary, [`--data-dir=${directory}`, ...args], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env,
  })

  processes.push({ child, directory })
  let log = ''
  child.stderr.on('data', (chunk) => {
    log += chunk
  })

  return { child, exited: once(child, 'close').then(([status]) => ({ status, log })) }
}

/** Each member has an address of its own on loopback. */
const buildMemberFlags = async (count: number): Promise<Flags[]> => {
  const clientPort = await freePort()
  let peerPort = clientPort
  while (peerPort === clientPort) peerPort = await freePort()

  const numbers = Array.from({ length: count }, (_, i) => i + 1)
  const url = (n: number, port: number) => `http://127.0.32.${n}:${port}`
  return numbers.map((n) => ({
    name: `e${n}`,
    'listen-client-urls': url(n, clientPort),
    'advertise-client-urls': url(n, clientPort),
    'listen-peer-urls': url(n, peerPort),
    'initial-advertise-peer-urls': url(n, peerPort),
    'initial-cluster': numbers.map((number) => `e${number}=${url(number, peerPort)}`).join(),
  }))
}

const canWrite = (member: Flags): Promise<boolean> =>
  fetch(`${member['advertise-client-urls']}/v3/kv/put`, {
    method: 'POST',
    body: '{"key":"YQ==","value":"YQ=="}',
    signal: AbortSignal.timeout(3000),
  }).then(
    ({ ok }) => ok,
    () => false,
  )

const waitUntilWritable = (member: Flags) =>
  expect.poll(() => canWrite(member), { timeout: 120_000, interval: 100 }).toBe(true)

describe.skipIf(!binary)('the real etcd', () => {
  const mistakes: [string, (validFlags: Flags) => Flags, RegExp, string[]?][] = [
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
      (validFlags) => ({
        'listen-client-urls': validFlags['listen-client-urls'].replace('http', 'https'),
      }),
      /TLS key/,
    ],
    [
      'one port twice',
      (validFlags) => ({ 'listen-client-urls': validFlags['listen-peer-urls'] }),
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
      (validFlags) => ({ 'initial-cluster': validFlags['initial-cluster'].replace('e3=', '') }),
      /URL scheme/,
    ],
    ['an unknown name', () => ({ name: 'other' }), /couldn't find local name/],
    [
      'one URL twice',
      (validFlags) => ({
        'initial-cluster': validFlags['initial-cluster'].replace('32.3', '32.2'),
      }),
      /duplicate url/,
    ],
  ]

  it.each(mistakes)('exits with %s, as doctor says', async (_, change, reason, extraArgs = []) => {
    const [validFlags] = await buildMemberFlags(3)
    const args = [...toArgs({ ...validFlags, ...change(validFlags) }), ...extraArgs]
    expect(listFindings(args)[0]?.harm).toBe('cannot-start')

    const { status, log } = await start(args).exited
    expect([status > 0, log]).toEqual([true, expect.stringMatching(reason)])
  })

  it('exits if a flag and a variable set the same thing', async () => {
    const args = toArgs((await buildMemberFlags(3))[0])
    expect(listFindings(args, 'ETCD_NAME=e1').map(({ rule }) => rule)).toEqual(['etcd/set-twice'])
    expect((await start(args, { ETCD_NAME: 'e1' }).exited).log).toContain(
      'conflicting environment variable',
    )
  })

  it("exits with another member's address, and joins with the corrected line", async () => {
    const [first, second] = await buildMemberFlags(3)
    const wrongArgs = toArgs({
      ...first,
      'initial-advertise-peer-urls': first['listen-peer-urls'].replace('32.1', '32.9'),
    })
    const [finding] = listFindings(wrongArgs)

    expect(finding).toMatchObject({ rule: 'etcd/peer-mismatch', harm: 'cannot-start' })
    expect((await start(wrongArgs).exited).log).toContain(
      'missing from --initial-advertise-peer-urls',
    )

    const correctedArgs = finding.correction.at(-1).split(' ').slice(1)
    expect(listFindings(correctedArgs)).toEqual([])

    for (const args of [correctedArgs, toArgs(second)]) start(args)
    await waitUntilWritable(first)
  })

  it('of two members stops until the lost one is back', async () => {
    const members = await buildMemberFlags(2)
    expect(listFindings(toArgs(members[0]))).toMatchObject([
      { rule: 'etcd/quorum', outages: [{ span: 'until repaired' }, {}] },
    ])

    const [, { child }] = members.map((member) => start(toArgs(member)))
    await waitUntilWritable(members[0])
    child.kill('SIGSTOP')
    // Together longer than any election.
    expect([await canWrite(members[0]), await canWrite(members[0])].at(-1)).toBe(false)

    child.kill('SIGCONT')
    await waitUntilWritable(members[0])
  })

  it('of three members continues without one', async () => {
    const members = await buildMemberFlags(3)
    expect(listFindings(toArgs(members[0]))).toEqual([])

    const [, { child }] = members.map((member) => start(toArgs(member)))
    for (const member of members) await waitUntilWritable(member)
    await killChildProcess(child)
    await waitUntilWritable(members[0])
  })
})
