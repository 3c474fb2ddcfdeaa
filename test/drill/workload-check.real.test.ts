import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { withWorkloadCheck } from '../../src/drill/workload-check.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'

// No controller runs, so a deleted pod has no replacement, as if a webhook rejected it.
describe.skipIf(!etcdBinary() || !apiServerBinary())('the workloads of a real API server', () => {
  let etcd: EtcdCluster
  let server: ApiServer

  const containers = [{ name: 'c', image: 'none.invalid/none' }]
  const create = (apiVersion, kind, metadata, spec = undefined) =>
    server.client.create({ apiVersion, kind, metadata, spec })

  const createPod = async (name: string, owner, labels = {}) => {
    const ownerReferences = owner ? [{ ...owner, uid: 'none', controller: true }] : []
    await create('v1', 'Pod', { name, labels, ownerReferences }, { nodeName: 'w-1', containers })
    await server.client.patch(`/api/v1/namespaces/default/pods/${name}/status`, {
      status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
    })
  }

  const remove = (path: string) => server.client.raw('DELETE', `${path}?gracePeriodSeconds=0`)
  const removePod = (name: string) => remove(`/api/v1/namespaces/default/pods/${name}`)
  const reboot = (bootID: string) =>
    server.client.patch('/api/v1/nodes/w-1/status', { status: { nodeInfo: { bootID } } })

  const startCheck = async (cluster = {}) => {
    const environment = withWorkloadCheck({ cluster, check: async () => [] }, server.client)
    const check = async () => {
      const [{ verdict, evidence }] = await environment.check()
      return verdict === 'True' ? verdict : `${verdict}: ${evidence}`
    }

    expect(await check()).toBe('True')
    return check
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdBinary(), 1)
    server = await ApiServer.start(apiServerBinary(), etcd)
    await create('v1', 'ServiceAccount', { name: 'default' })
    await create('v1', 'Node', { name: 'w-1' })
  })

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  it.each(['Deployment', 'StatefulSet'])('a %s needs its replicas back', async (kind) => {
    const name = kind.toLowerCase()
    const labels = { app: name, 'pod-template-hash': 'abc' }
    const template = { metadata: { labels }, spec: { containers } }
    await create(
      'apps/v1',
      kind,
      { name },
      { replicas: 2, selector: { matchLabels: labels }, template },
    )

    const owner =
      kind === 'Deployment' ? { kind: 'ReplicaSet', name: `${name}-abc` } : { kind, name }
    for (const i of [0, 1])
      await createPod(`${name}-${i}`, { apiVersion: 'apps/v1', ...owner }, labels)
    const check = await startCheck()
    const path = `/apis/apps/v1/namespaces/default/${name}s/${name}`

    await removePod(`${name}-1`)
    expect(await check()).toContain(`False: ${kind} default/${name} has 1 of its 2 ready replicas`)
    await server.client.patch(path, { spec: { replicas: 1 } })
    expect(await check()).toBe('True')

    await removePod(`${name}-0`)
    expect(await check()).toContain('has 0 of its 1 ready replicas')
    await remove(path)
    expect(await check()).toBe('True')
  })

  it('a pod of the control plane counts only if the drill has no SSH', async () => {
    const annotations = { 'kubernetes.io/config.mirror': 'hash' }
    const path = '/api/v1/namespaces/kube-system/pods/etcd/status'
    const setReady = (status: string) =>
      server.client.patch(path, { status: { conditions: [{ type: 'Ready', status }] } })

    const metadata = { name: 'etcd', namespace: 'kube-system', annotations }
    await create('v1', 'Pod', metadata, { nodeName: 'w-1', containers })
    await setReady('True')
    const [withSsh, apiOnly] = [
      await startCheck(),
      await startCheck({ observed: { apiOnly: true } }),
    ]

    await setReady('False')
    expect([await withSsh(), await apiOnly()]).toEqual([
      'True',
      'False: pod kube-system/etcd is not ready',
    ])
  })

  it('an owner whose kind was removed needs no pods', async () => {
    await createPod('db', { apiVersion: 'example.com/v1', kind: 'Database', name: 'db' })
    const check = await startCheck()

    await reboot('first')
    await removePod('db')
    expect(await check()).toBe('True')
  })

  it.each([
    ['a static pod', 'static', { apiVersion: 'v1', kind: 'Node', name: 'w-1' }],
    ['a pod without a controller', 'bare', undefined],
  ])('%s is lost only with its node', async (_, name, owner) => {
    for (const i of [0, 1]) await createPod(`${name}-${i}`, owner)
    const check = await startCheck()

    await removePod(`${name}-0`)
    expect(await check()).toBe('True')

    await reboot(name)
    await removePod(`${name}-1`)
    expect(await check()).toContain(`pod default/${name}-1 is gone`)
  })
})
