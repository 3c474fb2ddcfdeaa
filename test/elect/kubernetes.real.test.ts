import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { dialTcp } from '../../src/elect/dial.js'
import { readKubeconfig } from '../../src/elect/kubeconfig.js'
import { KubernetesLock } from '../../src/elect/kubernetes-lock.js'
import type { Holder, Term } from '../../src/elect/lock.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { CuttableProxy } from './support/cuttable-proxy.js'
import { isAlive } from './support/family.js'
import { type Fault, Stage } from './support/stage.js'
import { expectNeverTwo } from './support/verdict.js'

const etcdPath = etcdBinary()
const apiPath = apiServerBinary()
const leases = '/apis/coordination.k8s.io/v1/namespaces/default/leases'
const places = [0, 1, 2]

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
  const open: KubernetesLock[] = []

  /**
   * The deadlines of its requests follow from `ttlMs`, so it is short only where a test waits for
   * it. From 10 s on, they are the longest.
   */
  const lock = (name: string, ttlMs = 120_000): KubernetesLock => {
    const access = readKubeconfig(kubeconfig)
    const instance = randomUUID()
    const made = new KubernetesLock({
      ...access,
      dial: dialTcp,
      namespace: 'default',
      name,
      claimant: { identity: `me-${instance.slice(0, 4)}`, instance },
      ttlMs,
    })

    open.push(made)
    return made
  }

  const free = async (one: KubernetesLock): Promise<void> =>
    one.waitUntilFree(() => {}, AbortSignal.timeout(30_000))

  const taken = async (one: KubernetesLock): Promise<Term> => {
    await free(one)
    const term = await one.take()
    if (!term) throw new Error('not taken')
    return term
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath ?? '', 1)
    api = await ApiServer.start(apiPath ?? '', etcd)
    kubeconfig = await api.kubeconfig('admin')
  }, 300_000)

  afterAll(async () => {
    for (const one of open) one.close()
    await api?.stop()
    await etcd?.stop()
  })

  it('is taken by exactly one of several processes', async () => {
    const all = Array.from({ length: 8 }, () => lock('crowd'))
    await Promise.all(all.map(free))
    const terms = await Promise.all(all.map((one) => one.take()))
    expect(terms.filter(Boolean)).toHaveLength(1)
  })

  it('is free at once after a release, and its token grows even after a deletion', async () => {
    const [a, b] = [lock('given'), lock('given')]
    const first = await taken(a)
    let seen: Holder | undefined
    const waiting = b.waitUntilFree((holder) => {
      seen = holder ?? seen
    }, AbortSignal.timeout(100_000))

    await a.renew(first, { deadlineMs: 30_000 })
    await expect.poll(() => seen?.token).toBe(first.token)

    await a.release()
    await waiting

    const second = (await b.take()) as Term
    expect(BigInt(second.token)).toBeGreaterThan(BigInt(first.token))

    const lease = await api.client.get<{ spec: { leaseTransitions: number } }>(`${leases}/given`)
    expect(lease.spec.leaseTransitions).toBe(1)

    await api.client.delete(`${leases}/given`)
    expect(await b.renew(second, { deadlineMs: 30_000 })).toBe('lost')

    const third = await taken(a)
    expect(BigInt(third.token)).toBeGreaterThan(BigInt(second.token))
  })

  it('is passed on after it expires, not earlier, and is lost for a process that was suspended', async () => {
    const [a, b] = [lock('slept', 10_000), lock('slept')]
    const begun = performance.now()
    const first = await taken(a)
    const second = await taken(b)

    expect(performance.now() - begun).toBeGreaterThanOrEqual(9950)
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
    const [a, b] = [lock(name, 10_000), lock(name)]
    const first = await taken(a)
    let seen = false
    const waiting = b.waitUntilFree(() => (seen = true), AbortSignal.timeout(60_000))

    await expect.poll(() => seen).toBe(true)

    const begun = performance.now()
    await a.renew(first, { deadlineMs: 30_000 })
    await remove()
    await waiting

    expect(performance.now() - begun).toBeGreaterThanOrEqual(9950)
    expect(await b.take()).toBeDefined()
    expect(await a.renew(first, { deadlineMs: 30_000 })).toBe('lost')
  })

  it('is kept if another client adds labels to the Lease', async () => {
    const a = lock('labelled')
    const term = await taken(a)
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

    const a = lock('foreign')
    const begun = performance.now()
    await taken(a)
    expect(performance.now() - begun).toBeGreaterThanOrEqual(2950)

    const lease = await api.client.get<{ spec: { leaseTransitions: number } }>(`${leases}/foreign`)
    expect(lease.spec.leaseTransitions).toBe(5)
  })

  it('never has two active holders, whatever fails', async () => {
    const proxies = await Promise.all(places.map(() => CuttableProxy.to(api.port)))
    const files = await Promise.all(
      places.map((place) => api.kubeconfig(`place-${place}`, proxies[place]?.port)),
    )

    const stage = new Stage(
      (place) => [
        '--lock',
        'stage',
        '--ttl',
        '2s',
        '--stop-timeout',
        '100ms',
        '--kubeconfig',
        files[place] ?? '',
      ],
      (place) => proxies[place]?.cut(),
      (place) => proxies[place]?.heal(),
    )

    try {
      for (const place of places) stage.start(place)
      for (const fault of round) await stage.takeover(fault)
      console.info(expectNeverTwo(stage))
    } finally {
      await stage.stop()
      for (const proxy of proxies) proxy.stop()
    }

    await expect.poll(() => stage.family.filter(isAlive)).toEqual([])
  })
})
