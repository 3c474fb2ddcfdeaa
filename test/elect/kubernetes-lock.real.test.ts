import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { dialTcp } from '../../src/elect/dial.js'
import { readKubeconfig } from '../../src/elect/kubeconfig.js'
import { KubernetesLock } from '../../src/elect/kubernetes-lock.js'
import type { Holder, Term } from '../../src/elect/lock.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { CuttableProxy } from './support/cuttable-proxy.js'
import { ElectorGroup, type Fault } from './support/elector-group.js'
import { isAlive } from './support/processes.js'
import { expectSingleHolder } from './support/verdict.js'

const etcdPath = etcdBinary()
const apiPath = apiServerBinary()
const leases = '/apis/coordination.k8s.io/v1/namespaces/default/leases'
const electorIndexes = [0, 1, 2]

const round: readonly Fault[] = [
  'clean',
  'kill',
  'freeze',
  'partition',
  'kill both',
  'freeze all',
  'clean',
  'freeze both',
]

describe.skipIf(!etcdPath || !apiPath)('a lock that is a Lease of a real API server', () => {
  let etcd: EtcdCluster
  let api: ApiServer
  let kubeconfig: string
  const openLocks: KubernetesLock[] = []

  /**
   * Request deadlines are derived from `ttlMs` and reach their maximum at 10 s. So `ttlMs` is short
   * only where a test waits for the lease to expire.
   */
  const createLock = (name: string, ttlMs = 120_000): KubernetesLock => {
    const access = readKubeconfig(kubeconfig)
    const instance = randomUUID()
    const lock = new KubernetesLock({
      ...access,
      dial: dialTcp,
      namespace: 'default',
      name,
      claimant: { identity: `me-${instance.slice(0, 4)}`, instance },
      ttlMs,
    })

    openLocks.push(lock)
    return lock
  }

  const waitUntilFree = async (lock: KubernetesLock): Promise<void> =>
    lock.waitUntilFree(() => {}, AbortSignal.timeout(30_000))

  const acquire = async (lock: KubernetesLock): Promise<Term> => {
    await waitUntilFree(lock)
    const term = await lock.take()
    if (!term) throw new Error('not taken')
    return term
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath ?? '', 1)
    api = await ApiServer.start(apiPath ?? '', etcd)
    kubeconfig = await api.kubeconfig('admin')
  }, 300_000)

  afterAll(async () => {
    for (const lock of openLocks) lock.close()
    await api?.stop()
    await etcd?.stop()
  })

  it('is taken by exactly one of several processes', async () => {
    const locks = Array.from({ length: 8 }, () => createLock('crowd'))
    await Promise.all(locks.map(waitUntilFree))
    const terms = await Promise.all(locks.map((lock) => lock.take()))

    expect(terms.filter(Boolean)).toHaveLength(1)
  })

  it('is free at once after a release, and its token grows even after a deletion', async () => {
    const [a, b] = [createLock('given'), createLock('given')]
    const first = await acquire(a)
    let observedHolder: Holder | undefined
    const waiting = b.waitUntilFree((holder) => {
      observedHolder = holder ?? observedHolder
    }, AbortSignal.timeout(100_000))

    await a.renew(first, { deadlineMs: 30_000 })
    await expect.poll(() => observedHolder?.token).toBe(first.token)

    await a.release()
    await waiting

    const second = (await b.take()) as Term
    expect(BigInt(second.token)).toBeGreaterThan(BigInt(first.token))

    const lease = await api.client.get<{ spec: { leaseTransitions: number } }>(`${leases}/given`)
    expect(lease.spec.leaseTransitions).toBe(1)

    await api.client.delete(`${leases}/given`)
    expect(await b.renew(second, { deadlineMs: 30_000 })).toBe('lost')

    const third = await acquire(a)
    expect(BigInt(third.token)).toBeGreaterThan(BigInt(second.token))
  })

  it('is passed on after it expires, not earlier, and is lost for a process that was suspended', async () => {
    const [a, b] = [createLock('slept', 10_000), createLock('slept')]
    const startMs = performance.now()
    const first = await acquire(a)
    const second = await acquire(b)

    expect(performance.now() - startMs).toBeGreaterThanOrEqual(9950)
    expect(await a.renew(first, { deadlineMs: 30_000 })).toBe('lost')
    expect(await b.renew(second, { deadlineMs: 30_000 })).not.toBe('lost')

    // A late release must not affect the new holder.
    await a.release()
    expect((await a.read({ deadlineMs: 30_000 }))?.token).toBe(second.token)
  })

  it.each([
    ['deleted', () => api.client.delete(`${leases}/deleted`)],
    ['emptied', () => api.client.patch(`${leases}/emptied`, { spec: { holderIdentity: '' } })],
  ])('is passed on only after its duration if somebody has %s the Lease', async (name, remove) => {
    const [a, b] = [createLock(name, 10_000), createLock(name)]
    const first = await acquire(a)
    let hasSeenHolder = false
    const waiting = b.waitUntilFree(() => (hasSeenHolder = true), AbortSignal.timeout(60_000))

    await expect.poll(() => hasSeenHolder).toBe(true)

    const startMs = performance.now()
    await a.renew(first, { deadlineMs: 30_000 })
    await remove()
    await waiting

    expect(performance.now() - startMs).toBeGreaterThanOrEqual(9950)
    expect(await b.take()).toBeDefined()
    expect(await a.renew(first, { deadlineMs: 30_000 })).toBe('lost')
  })

  it('is kept if another client adds labels to the Lease', async () => {
    const a = createLock('labelled')
    const term = await acquire(a)
    await api.client.patch(`${leases}/labelled`, { metadata: { labels: { team: 'a' } } })

    expect(await a.renew(term, { deadlineMs: 30_000 })).not.toBe('lost')

    const lease = await api.client.get<{ metadata: { labels: Record<string, string> } }>(
      `${leases}/labelled`,
    )
    expect(lease.metadata.labels).toEqual({ team: 'a' })
  })

  it('respects a holder that is not quorate', async () => {
    const now = `${new Date().toISOString().slice(0, -1)}000Z`
    await api.client.create({
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: { name: 'foreign', namespace: 'default' },
      spec: {
        holderIdentity: 'client-go',
        leaseDurationSeconds: 3,
        acquireTime: now,
        renewTime: now,
        leaseTransitions: 4,
      },
    })

    const a = createLock('foreign')
    const startMs = performance.now()
    await acquire(a)
    expect(performance.now() - startMs).toBeGreaterThanOrEqual(2950)

    const lease = await api.client.get<{ spec: { leaseTransitions: number } }>(`${leases}/foreign`)
    expect(lease.spec.leaseTransitions).toBe(5)
  })

  it('never has two active holders, whatever fails', async () => {
    const proxies = await Promise.all(electorIndexes.map(() => CuttableProxy.to(api.port)))
    const files = await Promise.all(
      electorIndexes.map((index) => api.kubeconfig(`elector-${index}`, proxies[index]?.port)),
    )

    const group = new ElectorGroup(
      (index) => [
        '--lock',
        'stage',
        '--ttl',
        '2s',
        '--stop-timeout',
        '100ms',
        '--kubeconfig',
        files[index] ?? '',
      ],
      (index) => proxies[index]?.cut(),
      (index) => proxies[index]?.heal(),
    )

    try {
      for (const index of electorIndexes) group.start(index)
      for (const fault of round) await group.takeover(fault)
      console.info(expectSingleHolder(group))
    } finally {
      await group.stop()
      for (const proxy of proxies) proxy.stop()
    }

    await expect.poll(() => group.family.filter(isAlive)).toEqual([])
  })
})
