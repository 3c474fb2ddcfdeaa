import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { mapWithConcurrency } from '../../src/base/concurrency.js'
import { findBlockedWrites, findUnavailableApiServices } from '../../src/observe/api-health.js'
import { ApiServerPool } from '../../src/observe/api-server-pool.js'
import {
  describeDamage,
  findDamagedObjects,
  listInstalledObjects,
} from '../../src/observe/damaged-objects.js'
import { observePart } from '../../src/observe/parts.js'
import { findMissingPermissions, listPermissions } from '../../src/observe/permissions.js'
import { findTestPodRejection } from '../../src/observe/restrictions.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { demo } from '../support/demo.js'

const binaries = { etcd: etcdBinary(), apiServer: apiServerBinary() }
/** More than one page. QUORATE_TEST_PODS=5000 is the size that quorate promises. */
const podCount = Number(process.env.QUORATE_TEST_PODS ?? 600)
const pollOptions = { timeout: 60_000 }

describe.skipIf(!binaries.etcd || !binaries.apiServer)('the facts from a real API server', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  let client: ApiServer['client']
  const create = (apiVersion, kind, name, namespace, rest = {}) =>
    client.create({ apiVersion, kind, metadata: { name, namespace }, ...rest })

  beforeAll(async () => {
    etcd = await EtcdCluster.start(binaries.etcd, 1)
    server = await ApiServer.start(binaries.apiServer, etcd)
    client = server.client
    for (const object of listInstalledObjects(demo)) await client.apply(object)
    for (const namespace of ['default', 'kube-system', 'quorate-system']) {
      await create('v1', 'ServiceAccount', 'default', namespace)
    }
  })

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  it('contain all nodes and pods of a large cluster', { timeout: 300_000 }, async () => {
    const range = (length) => Array.from({ length }, (_, index) => index)
    await mapWithConcurrency(range(100), 16, (index) => create('v1', 'Node', `n-${index}`))

    const buildPodSpec = (index) => ({
      nodeName: `n-${index % 100}`,
      containers: [{ name: 'a', image: 'a' }],
    })

    await mapWithConcurrency(range(podCount), 16, (index) =>
      create('v1', 'Pod', `p-${index}`, 'kube-system', { spec: buildPodSpec(index) }),
    )

    const ctx = {
      cluster: demo,
      connections: { anyServer: new ApiServerPool([client]) },
      deadlineMs: 10_000,
    }

    expect((await observePart('nodes', ctx)).nodes).toHaveLength(100)
    expect(new Set((await observePart('pods', ctx)).pods.map(({ name }) => name)).size).toBe(
      podCount,
    )

    const { items } = await client.list('/api/v1/pods', { metadataOnly: true })
    expect([items.length, items[0].spec]).toEqual([podCount, undefined])
    expect(
      (await client.list('/api/v1/namespaces/default/pods', { metadataOnly: true })).items,
    ).toEqual([])
  })

  it.each([
    ['objects', (call) => findDamagedObjects(client, demo, call)],
    ['permissions', (call) => findMissingPermissions(client, listPermissions(demo), call)],
  ])('about %s survive a late response', async (_, query) => {
    const send = client.raw.bind(client)
    const requestSpy = vi.spyOn(client, 'raw').mockImplementationOnce((method, path, options) => {
      server.process.kill('SIGSTOP')
      return send(method, path, { ...options, deadlineMs: 200 }).finally(() =>
        server.process.kill('SIGCONT'),
      )
    })

    onTestFinished(() => requestSpy.mockRestore())
    expect(await query({ deadlineMs: 10_000 })).toEqual([])
  })

  it('name a deleted object', async () => {
    expect(await findDamagedObjects(client, demo, {})).toEqual([])
    await client.delete('/api/v1/namespaces/kube-system/configmaps/kube-proxy')
    expect((await findDamagedObjects(client, demo, {})).map(describeDamage)).toEqual([
      'ConfigMap kube-system/kube-proxy is missing',
    ])
  })

  it('contain no missing permission if everything is allowed', async () => {
    expect(await findMissingPermissions(client, listPermissions(demo), {})).toEqual([])
  })

  it('tell a policy that works from a webhook that is down', async () => {
    expect(await findTestPodRejection(client, demo, {})).toBeUndefined()

    for (const namespace of ['default', 'quorate-system']) {
      await create('v1', 'LimitRange', 'large', namespace, {
        spec: { limits: [{ type: 'Container', min: { memory: '1Gi' } }] },
      })
    }

    await expect
      .poll(() => findTestPodRejection(client, demo, {}), pollOptions)
      .toMatch(/^minimum memory usage/)
    expect(await findBlockedWrites(client, demo, {})).toEqual([])

    const webhook = {
      name: 'gone.example.com',
      clientConfig: { service: { namespace: 'default', name: 'gone' } },
      rules: [
        { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] },
      ],
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    }

    await create(
      'admissionregistration.k8s.io/v1',
      'ValidatingWebhookConfiguration',
      'gone',
      undefined,
      { webhooks: [webhook] },
    )

    await expect
      .poll(() => findBlockedWrites(client, demo, {}), pollOptions)
      .toEqual([expect.stringMatching(/^ConfigMap: .*gone.example.com/)])
  })

  it('name an aggregated API that is down', async () => {
    expect(await findUnavailableApiServices(client, {})).toEqual([])

    const service = { namespace: 'default', name: 'gone' }
    const spec = {
      group: 'example.com',
      version: 'v1',
      service,
      groupPriorityMinimum: 100,
      versionPriority: 100,
    }

    await create('apiregistration.k8s.io/v1', 'APIService', 'v1.example.com', undefined, { spec })
    await expect
      .poll(() => findUnavailableApiServices(client, {}), pollOptions)
      .toEqual([expect.stringMatching(/^v1.example.com: service\/gone/)])
  })
})
