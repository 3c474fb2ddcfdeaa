import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { declareObjects } from '../../src/steps/cluster.js'
import { withKubernetesService } from '../../src/steps/takeover/kubernetes-service.js'
import { ownersObjects } from '../../src/steps/takeover/owners-objects.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { adopted } from './clusters.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !serverPath)('objects of an adopted cluster in a real API server', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath ?? '', 1)
    server = await ApiServer.start(serverPath ?? '', etcd)
  }, 180_000)
  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  const contextOf = (more = {}) => ({ cluster: adopted, api: async () => server.client, forgetApi: () => {}, emit: () => {}, ...more })
  const asOwner = async (path: string, object: object) => {
    const call = { body: object, headers: { 'content-type': 'application/apply-patch+yaml' } }
    expect((await server.client.raw('PATCH', `${path}?fieldManager=kubectl&force=true`, call)).status).toBeLessThan(300)
  }

  it('what the owner changed before quorate adopt is no edit, and what changed afterwards is', async () => {
    const edit = (Corefile: string) =>
      asOwner('/api/v1/namespaces/kube-system/configmaps/coredns', {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: 'coredns' },
        data: { Corefile },
      })
    await edit('.:53 { before }')
    const ctx = contextOf({ adopted: { machines: new Map(), objects: await ownersObjects(contextOf(), server.client) } })
    expect((await declareObjects.observe(ctx, '')).edits).toBeUndefined()
    await edit('.:53 { after }')
    expect((await declareObjects.observe(ctx, '')).edits).toMatchObject([{ of: 'ConfigMap kube-system/coredns', kept: false }])
  })

  it("pods get the endpoint while the last of kubeadm's API servers restarts", async () => {
    const path = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes'
    const slice = {
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata: { name: 'kubernetes' },
      addressType: 'IPv4',
      endpoints: [],
    }
    const restart = async () => {
      await asOwner(path, slice)
      const addresses = async () => (await server.client.get(path)).endpoints?.flatMap(({ addresses }) => addresses)
      await vi.waitFor(async () => expect(await addresses()).toEqual([adopted.endpoint.address]), { timeout: 60_000 })
    }
    const ctx = contextOf({ adopted: { machines: new Map([['cp-1', {}]]), objects: [] } })
    await withKubernetesService({ run: restart }, new Map([['cp-2', server.client]])).run(ctx, 'cp-1')
  })
})
