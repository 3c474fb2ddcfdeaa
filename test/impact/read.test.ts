import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { predictDomainImpacts } from '../../src/impact/predict.js'
import { collections, readClusterObjects } from '../../src/impact/read.js'
import { neverMs } from '../support/never.js'
import { generateCluster } from './support/stored/cluster.js'
import { buildObject, buildReadyPod, secret } from './support/stored/objects.js'
import { respondWith, startPagedApi } from './support/stored/paged-api.js'

const otherKinds = (kind: string): string[] =>
  Object.keys(collections)
    .filter((name) => name !== kind)
    .sort()

it('reads every kind, and a long list in pages', async () => {
  const { client, requests } = await startPagedApi(generateCluster(20))

  const { objects, unread } = await readClusterObjects(client)

  expect(unread).toEqual([])
  expect(Object.keys(objects).sort()).toEqual(Object.keys(collections).sort())
  expect(objects.nodes).toHaveLength(20)
  expect(objects.pods).toHaveLength(600)
  expect(requests.filter(({ pathname }) => pathname === '/api/v1/pods')).toHaveLength(3)
})

it('keeps everything that decides a prediction', async () => {
  const { client } = await startPagedApi(generateCluster(6))
  const wholeObjects = { list: (path: string) => client.list(path, {}) }

  const reduced = await readClusterObjects(client)
  const whole = await readClusterObjects(wholeObjects)

  const report = predictDomainImpacts(whole.objects)
  expect(report.domains.flatMap(({ workloads }) => workloads).length).toBeGreaterThan(20)
  expect(predictDomainImpacts(reduced.objects)).toEqual(report)
  expect(JSON.stringify(reduced).length).toBeLessThan(JSON.stringify(whole).length / 5)
})

it('keeps no field that can hold a password', async () => {
  const webhook = {
    name: 'external',
    clientConfig: { url: `https://user:${secret}@example.com` },
    matchConditions: [{ name: 'token', expression: secret }],
  }
  const iscsi = { targetPortal: secret }

  const { client } = await startPagedApi([
    ...generateCluster(2),
    buildObject('v1', 'MutatingWebhookConfiguration', { name: 'a' }, { webhooks: [webhook] }),
    buildObject('v1', 'PersistentVolume', { name: 'a' }, { spec: { iscsi } }),
  ])

  const { objects } = await readClusterObjects(client)

  expect(JSON.stringify(await client.list('/api/v1/pods', {}))).toContain(secret)
  expect(JSON.stringify(objects)).not.toContain(secret)
  expect(objects.persistentVolumes?.at(-1)?.spec).toEqual({ iscsi: {} })
})

it.each([
  { command: ['kube-controller-manager', '--node-monitor-grace-period=20s', `--x=${secret}`] },
  { command: ['/bin/kube-controller-manager'], args: ['--node-monitor-grace-period', '20s'] },
  { command: ['sh', '-c', `X=${secret} kube-controller-manager --node-monitor-grace-period=20s`] },
])('keeps only the timing flags of $command', async (container) => {
  const metadata = { namespace: 'kube-system', name: 'kube-controller-manager-cp-1' }
  const { client } = await startPagedApi([buildReadyPod(metadata, { containers: [container] })])

  const { objects } = await readClusterObjects(client)

  expect(objects.pods?.[0]?.spec?.containers).toEqual([
    { command: ['kube-controller-manager', '--node-monitor-grace-period=20s'] },
  ])
})

describe('a kind that cannot be read', () => {
  it.each([
    ['this login may not list them', respondWith(403)],
    ['does not serve them', respondWith(404)],
    ['etcd is down', respondWith(500, '{"message":"etcd is down"}')],
    ['the response is not JSON', respondWith(200, `{"items":[{"env":"${secret}"`)],
  ])('is reported, and the others are read: %s', async (reason, fault) => {
    const { client, faults } = await startPagedApi(generateCluster(2))
    faults.statefulsets = fault

    const { objects, unread } = await readClusterObjects(client)

    expect(unread).toEqual([{ resource: 'statefulsets', reason: expect.stringContaining(reason) }])
    expect(Object.keys(objects).sort()).toEqual(otherKinds('statefulSets'))
    expect(JSON.stringify(unread)).not.toContain(secret)
  })

  it('is absent, not partial, if a later page fails', async () => {
    const { client, faults } = await startPagedApi(generateCluster(20))
    faults.pods = (response, url) =>
      url.searchParams.has('continue') && respondWith(500)(response, url)

    const { objects, unread } = await readClusterObjects(client)

    expect(objects.pods).toBeUndefined()
    expect(unread).toMatchObject([{ resource: 'pods' }])
  })

  it('ends at the deadline if the server sends nothing', async () => {
    const { client, faults } = await startPagedApi([])

    // Time passes only once the request has arrived, so the deadline for connecting cannot be first.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())
    faults.pods = () => {
      vi.advanceTimersByTime(200)
      return true
    }

    const { unread } = await readClusterObjects(client, { idleMs: 200, withinMs: neverMs })

    expect(unread).toContainEqual({ resource: 'pods', reason: expect.stringContaining('200 ms') })
  })

  it('ends at the deadline if the pages never end', async () => {
    const { client, faults } = await startPagedApi([])
    let page = 0
    faults.pods = (response) =>
      response.end(JSON.stringify({ metadata: { continue: `page-${page++}` }, items: [] }))

    const { unread } = await readClusterObjects(client, { idleMs: neverMs, withinMs: 200 })

    expect(unread).toContainEqual({
      resource: 'pods',
      reason: 'the list was not complete after 0.2 s',
    })
  })
})

it('throws the reason of its signal', async () => {
  const { client, faults } = await startPagedApi([])
  const stop = new AbortController()
  faults.pods = () => {
    stop.abort(new Error('interrupted'))
    return true
  }

  const reading = readClusterObjects(client, { signal: stop.signal, idleMs: neverMs })

  await expect(reading).rejects.toThrow('interrupted')
})
