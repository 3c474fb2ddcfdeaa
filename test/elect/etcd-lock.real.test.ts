import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { dialTcp } from '../../src/elect/dial.js'
import { EtcdLock } from '../../src/elect/etcd-lock.js'
import type { Term } from '../../src/elect/lock.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { CuttableProxy } from './support/cuttable-proxy.js'
import { ElectorProcess } from './support/elector-process.js'
import { isAlive } from './support/processes.js'

const binary = etcdBinary()

describe.skipIf(!binary)('a lock that is a key of a real etcd', () => {
  let etcd: EtcdCluster
  let flags: (lock: string) => string[]
  const openLocks: EtcdLock[] = []
  const processes: ElectorProcess[] = []

  /** `ttlMs` is short only where a test waits for it. */
  const createLock = async (
    name: string,
    { ports = etcd.members.map((member) => member.clientPort), ttlMs = 120_000 } = {},
  ): Promise<EtcdLock> => {
    const instance = randomUUID()
    const lock = new EtcdLock({
      endpoints: ports.map((port) => ({ host: '127.0.0.1', port })),
      tls: await etcd.authority.identity('elector'),
      dial: dialTcp,
      key: `/test/${name}`,
      claimant: { identity: `me-${instance.slice(0, 4)}`, instance },
      ttlMs,
      requestMs: 30_000,
    })

    openLocks.push(lock)
    return lock
  }

  const acquire = async (lock: EtcdLock): Promise<Term> => {
    for (;;) {
      await lock.waitUntilFree(() => {}, AbortSignal.timeout(60_000))
      const term = await lock.take()
      if (term) return term
    }
  }

  const startElector = (
    name: string,
    extraFlags: readonly string[],
    command: readonly string[],
  ): ElectorProcess => {
    const elector = new ElectorProcess([...flags(name), ...extraFlags, '--', ...command])
    processes.push(elector)
    return elector
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(binary ?? '', 3)
    const { cert, key } = await etcd.authority.leaf('elector')
    for (const [name, text] of Object.entries({ 'elector.crt': cert, 'elector.key': key })) {
      writeFileSync(join(etcd.directory, name), text)
    }

    flags = (name) => [
      ...[
        '--lock',
        name,
        '--ttl',
        '2s',
        '--etcd',
        etcd.members.map((member) => `https://127.0.0.1:${member.clientPort}`).join(','),
      ],
      ...['--cacert', join(etcd.directory, 'ca.crt')],
      ...[
        '--cert',
        join(etcd.directory, 'elector.crt'),
        '--key',
        join(etcd.directory, 'elector.key'),
      ],
    ]
  })

  afterAll(async () => {
    for (const lock of openLocks) lock.close()
    for (const process of processes) await process.end()
    await etcd?.stop()
  })

  it('is taken by exactly one of several processes', async () => {
    const locks = await Promise.all(Array.from({ length: 8 }, () => createLock('crowd')))
    const terms = await Promise.all(locks.map((lock) => lock.take()))

    expect(terms.filter(Boolean)).toHaveLength(1)
  })

  it('has a token that grows with every term, and is free at once after a release', async () => {
    const [a, b] = [await createLock('given'), await createLock('given')]
    let lastToken = 0n
    for (let i = 0; i < 5; i++) {
      const [holder, other] = i % 2 === 0 ? [a, b] : [b, a]
      const term = await acquire(holder)
      expect(BigInt(term.token)).toBeGreaterThan(lastToken)

      lastToken = BigInt(term.token)
      expect((await other.read({ deadlineMs: 30_000 }))?.token).toBe(term.token)

      await holder.release(term)
    }
  })

  it('is passed on after it expires, not earlier, and is lost for a process that was suspended', async () => {
    const [a, b] = [await createLock('slept', { ttlMs: 4000 }), await createLock('slept')]
    const first = await acquire(a)
    const second = await acquire(b)
    const elapsedMs = second.renewedAt.monoMs - first.renewedAt.monoMs

    expect(elapsedMs).toBeGreaterThanOrEqual(first.ttlMs)
    expect(await a.renew(first, { deadlineMs: 30_000 })).toBe('lost')
    expect(await b.renew(second, { deadlineMs: 30_000 })).not.toBe('lost')
  })

  it('counts as lost if its key was deleted, even if the lease still exists', async () => {
    const a = await createLock('deleted')
    const term = await acquire(a)
    await etcd.client(0).txn({ compare: [], success: [{ remove: '/test/deleted' }] })

    expect(await a.renew(term, { deadlineMs: 30_000 })).toBe('lost')
  })

  it('is passed on only when the holder has stopped, if somebody deleted its key', async () => {
    const [a, b] = [await createLock('removed'), await createLock('removed')]
    const term = await acquire(a)
    const steps = []
    const waiting = b
      .waitUntilFree(() => steps.push('seen'), AbortSignal.timeout(60_000))
      .then(() => steps.push('free'))

    await expect.poll(() => steps).toContain('seen')

    await etcd.client(0).txn({ compare: [], success: [{ remove: '/test/removed' }] })
    await new Promise((resolve) => setTimeout(resolve, 1000))
    steps.push('released')
    await a.release(term)
    await waiting

    expect(steps.indexOf('free')).toBeGreaterThan(steps.indexOf('released'))
  })

  it('is taken at once by an elector that starts after its key was deleted, with a greater token', async () => {
    const first = await acquire(await createLock('unknown'))
    await etcd.client(0).txn({ compare: [], success: [{ remove: '/test/unknown' }] })
    const second = await acquire(await createLock('unknown'))

    expect(BigInt(second.token)).toBeGreaterThan(BigInt(first.token))
  })

  it('is renewed through another member if one does not respond', async () => {
    const proxies = await Promise.all(
      etcd.members.map((member) => CuttableProxy.to(member.clientPort)),
    )
    const a = await createLock('silent', { ports: proxies.map(({ port }) => port) })
    const term = await acquire(a)
    const activeProxy = proxies.find(({ port }) => a.endpoint.endsWith(`:${port}`))

    activeProxy?.cut()
    await expect(a.renew(term, { deadlineMs: 200 })).rejects.toThrow()
    expect(await a.renew(term, { deadlineMs: 30_000 })).not.toBe('lost')

    a.close()
    for (const proxy of proxies) proxy.stop()
  })

  it('returns the exit status of COMMAND and releases the lock', async () => {
    const elector = startElector(
      'status',
      [],
      ['sh', '-c', 'echo "$QUORATE_LOCK $QUORATE_FENCING_TOKEN"; exit 7'],
    )

    let stdout = ''
    elector.process.stdout?.on('data', (part) => {
      stdout += part
    })

    expect(await elector.exit).toBe(7)
    expect(stdout).toMatch(/^status \d+\n$/)

    const killed = startElector('status', [], ['sh', '-c', 'kill -9 $$'])
    expect(await killed.exit).toBe(137)
  })

  it('runs hooks, and continues after COMMAND with --keep', async () => {
    const log = join(etcd.directory, 'hooks')
    const statusFile = join(etcd.directory, 'status.json')
    const hooks = ['elected', 'lost', 'change'].flatMap((name) => [
      `--on-${name}`,
      `echo $QUORATE_EVENT $QUORATE_ROLE $QUORATE_HOLDER >> ${log}`,
    ])
    const extraFlags = ['--keep', '--identity', 'first', '--status-file', statusFile, ...hooks]
    const elector = startElector('hooks', extraFlags, ['sh', '-c', 'exit 3'])

    await elector.until(
      'two terms',
      ({ events }) => events.filter(({ type }) => type === 'released').length >= 2,
    )
    elector.process.kill('SIGTERM')

    expect(await elector.exit).toBe(0)

    const { readFileSync } = await import('node:fs')
    expect(readFileSync(log, 'utf8').split('\n').slice(0, 3)).toEqual([
      'on-elected active first',
      'on-change active first',
      'on-lost standby',
    ])
    expect(JSON.parse(readFileSync(statusFile, 'utf8'))).toMatchObject({
      lock: 'hooks',
      identity: 'first',
      role: 'standby',
    })
  })

  it('rejects invalid options before the election', async () => {
    const cases: [string[], string[], string][] = [
      [['--lock', 'Bad Name'], ['true'], 'Q7901'],
      [['--ttl', '100ms'], ['true'], 'Q7902'],
      [['--grace', '5s'], ['true'], 'Q7902'],
      [['--cacert', '/nowhere/ca.crt'], ['true'], 'Q7903'],
      [['--etcd', 'nonsense'], ['true'], 'Q7901'],
      [['--kubeconfig', '/nowhere'], ['true'], 'Q7901'],
      [[], ['/nowhere/program'], 'Q7904'],
      [['--status-file', '/nowhere/status.json'], ['true'], 'Q7906'],
    ]

    for (const [extraFlags, command, code] of cases) {
      const elector = startElector('refused', extraFlags, command)
      expect([await elector.exit, /Q\d+/.exec(elector.stderr)?.[0]]).toEqual([2, code])
      expect(elector.events.filter(({ type }) => type === 'elected')).toEqual([])
    }
  })

  it('is given up if etcd loses its quorum', async () => {
    const elector = startElector(
      'quorum',
      [],
      ['sh', '-c', 'trap "" TERM; while :; do sleep 0.1; done'],
    )
    await elector.until('COMMAND', ({ events }) => events.some(({ type }) => type === 'started'))

    const worker = Number(elector.events.find(({ type }) => type === 'started')?.pid)
    await etcd.kill(1)
    await etcd.kill(2)
    await expect.poll(() => isAlive(worker), { interval: 5 }).toBe(false)

    await elector.until('stepping down', ({ events }) =>
      events.some(({ type, reason }) => type === 'lost' && reason === 'not renewed'),
    )
    expect(elector.running).toBe(true)

    elector.process.kill('SIGTERM')
    expect(await elector.exit).toBe(0)
  })
})
