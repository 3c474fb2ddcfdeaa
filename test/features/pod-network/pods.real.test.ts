import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { recreatePods, removeAgents } from '../../../src/features/pod-network/steps/pods.js'
import { listUserObjects } from '../../../src/features/pod-network/steps/workloads.js'
import { declareNodes } from '../../../src/steps/nodes.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { stacked } from '../../render/support/clusters.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]
const namespace = 'kube-system'
const podsPath = `/api/v1/namespaces/${namespace}/pods`
const containers = [{ name: 'main', image: 'none' }]
const labels = { app: 'agent' }

const agent = {
  apiVersion: 'apps/v1',
  kind: 'DaemonSet',
  metadata: { name: 'agent', namespace },
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers } },
  },
}

const cluster = stacked()
const plugin = { kind: 'manifest', path: 'plugin.yaml', text: JSON.stringify(agent) }
const specs = [{ ...cluster, network: { ...cluster.network, plugin } }]

describe.skipIf(!etcdPath || !serverPath)('a change of the plugin in a real API server', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  const ctx = { cluster, api: async () => server.client, resetApiClient: () => {}, emit: vi.fn() }

  const create = (kind: string, metadata: object, spec?: object) =>
    server.client.apply({ apiVersion: 'v1', kind, metadata: { namespace, ...metadata }, spec })

  const createPod = (kind: string, name: string, spec = {}) => {
    const ownerReferences = [{ apiVersion: 'apps/v1', kind, name, uid: name, controller: true }]
    const metadata = { name, ownerReferences, labels: { 'pod-template-hash': 'abc' } }
    return create('Pod', metadata, { containers, nodeName: 'w-1', ...spec })
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath ?? '', 1)
    server = await ApiServer.start(serverPath ?? '', etcd)

    await declareNodes.run(ctx, '')
    await server.client.apply(agent)
    await create('ServiceAccount', { name: 'default' })
    await createPod('DaemonSet', 'agent', { hostNetwork: true })
    await createPod('DaemonSet', 'kube-proxy', { hostNetwork: true })
    await createPod('ReplicaSet', 'coredns-abc')
  }, 180_000)

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  it("finds the user's pods and volumes, also in kube-system", async () => {
    expect(await listUserObjects(server.client, cluster, specs)).toEqual([])

    const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } }
    await create('PersistentVolumeClaim', { name: 'data' }, claim)
    await createPod('ReplicaSet', 'ingress-abc')
    expect(await listUserObjects(server.client, cluster, specs)).toEqual([
      'Deployment kube-system/ingress',
      'PersistentVolumeClaim kube-system/data',
    ])
  })

  it('deletes the agents, and releases the nodes when they have stopped', async () => {
    const { client } = server
    const nodePath = '/api/v1/nodes/w-1'
    const userTaint = { key: 'dedicated', effect: 'NoSchedule' }
    const taints = [userTaint, { key: 'node.cilium.io/agent-not-ready', effect: 'NoSchedule' }]
    const conditions = ['Ready', 'NetworkUnavailable'].map((type) => ({ type, status: 'True' }))

    const removal = removeAgents(ctx, specs)
    const agentPath = await client.getObjectPath(agent)
    await vi.waitUntil(async () => !(await client.find(agentPath)), { timeout: 30_000 })
    await client.patch(nodePath, { spec: { taints } })
    await client.patch(`${nodePath}/status`, { status: { conditions } })
    await client.delete(`${podsPath}/agent`, { graceMs: 0 })
    await removal

    expect(await client.get(nodePath)).toMatchObject({
      spec: { taints: [userTaint] },
      status: { conditions: [{ type: 'Ready' }] },
    })
    expect((await client.get('/api/v1/nodes/w-2')).status.conditions).toBeUndefined()
  })

  it('deletes only system pods of the pod network, and names the others', async () => {
    await recreatePods(ctx, specs)

    const { items } = await server.client.list(podsPath)
    expect(items.map(({ metadata }) => metadata.name)).toEqual(['ingress-abc', 'kube-proxy'])
    expect(ctx.emit.mock.lastCall[0].text).toContain('kube-system/ingress-abc')
  })
})
