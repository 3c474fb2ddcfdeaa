import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { KubernetesClient } from '../../src/client/kubernetes.js'
import { ApiServer, apiServerBinary } from './support/api-server.js'
import { EtcdCluster, etcdBinary } from './support/etcd-cluster.js'

const binaries = { etcd: etcdBinary(), apiServer: apiServerBinary() }

describe.skipIf(!binaries.etcd || !binaries.apiServer)('a real API server', () => {
  let store: EtcdCluster
  let server: ApiServer
  let client: KubernetesClient

  beforeAll(async () => {
    store = await EtcdCluster.start(binaries.etcd ?? '', 1)
    server = await ApiServer.start(binaries.apiServer ?? '', store)
    client = server.client
  })

  afterAll(async () => {
    await server?.stop()
    await store?.stop()
  })

  it('changes nothing if the same object is applied again', async () => {
    const object = {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'applied', namespace: 'default' },
      data: { a: '1' },
    }

    const first = await client.apply(object)
    const second = await client.apply(object)
    expect(second.metadata.resourceVersion).toBe(first.metadata.resourceVersion)

    const third = await client.apply({ ...object, data: { b: '2' } })
    expect(third.data).toEqual({ b: '2' })
  })

  it('creates, rejects a duplicate, patches and deletes', async () => {
    const object = {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'made', namespace: 'default' },
      data: { a: '1' },
    }

    const path = await client.getObjectPath(object)
    await client.create(object)
    await expect(client.create(object)).rejects.toMatchObject({
      status: 409,
      reason: 'AlreadyExists',
    })
    expect((await client.patch(path, { data: { b: '2' } })).data).toEqual({ a: '1', b: '2' })
    expect(
      (await client.patch(path, [{ op: 'remove', path: '/data/a' }], { type: 'json' })).data,
    ).toEqual({ b: '2' })
    expect(await client.delete(path)).toBe(true)
    expect(await client.find(path)).toBeUndefined()
  })

  it('watches changes after a list', async () => {
    const path = '/api/v1/namespaces/default/configmaps'
    const { metadata } = await client.list(path)
    const stop = new AbortController()
    const events: string[] = []

    const watching = (async () => {
      for await (const event of client.watch(path, {
        ...(metadata.resourceVersion ? { resourceVersion: metadata.resourceVersion } : {}),
        signal: stop.signal,
      })) {
        if (event.type !== 'BOOKMARK') events.push(`${event.type} ${event.object.metadata.name}`)
        if (events.length === 2) return
      }
    })()

    await client.create({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'seen', namespace: 'default' },
    })

    await client.delete(`${path}/seen`)
    await watching
    expect(events).toEqual(['ADDED seen', 'DELETED seen'])
  })

  it('reports its version and discovers kinds', async () => {
    expect(await client.version()).toMatch(/^v1\./)
    expect(
      await client.getObjectPath({
        apiVersion: 'autoscaling/v2',
        kind: 'HorizontalPodAutoscaler',
        metadata: { name: 'a' },
      }),
    ).toBe('/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/a')
    expect((await client.fetchCertificate())?.subject.CN).toBe('kube-apiserver')
  })

  it('is not ready without etcd, and reports it', async () => {
    await store.kill(0)
    await expect
      .poll(async () => (await client.readyz({ deadlineMs: 8000 })).failed, { timeout: 20_000 })
      .toContain('etcd')
  })
})
