import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { withComponentRemoval } from '../../../../src/features/addons/steps/disabled-components.js'
import { declareObjects } from '../../../../src/steps/cluster-objects.js'
import { applyReviewedObjects, reviewObjects } from '../../../../src/steps/edits/managed-objects.js'
import { clusterWithPool } from '../../../check/support/healthy.js'
import { ApiServer, apiServerBinary } from '../../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../../client/support/etcd-cluster.js'
import { fakeFleet } from '../../../support/fake-machine.js'

const step = withComponentRemoval(declareObjects)
const namespace = '/api/v1/namespaces/metallb-system'
const speaker = '/apis/apps/v1/namespaces/metallb-system/daemonsets/speaker'
const pools = '/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools'

describe.skipIf(!etcdBinary() || !apiServerBinary())(
  'a file that no longer has loadBalancer, with a real API server',
  () => {
    let etcd: EtcdCluster
    let server: ApiServer

    const ctx = (loadBalancer, overrides = {}) => ({
      cluster: { ...clusterWithPool, loadBalancer },
      fleet: fakeFleet(clusterWithPool.machines),
      api: async () => server.client,
      resetApiClient: () => {},
      emit: () => {},
      ...overrides,
    })

    const install = () => step.run(ctx({ addressPool: ['10.99.0.200-10.99.0.209'] }), '')

    const assignAddress = (namespace, name, ip) =>
      server.client.raw('PATCH', `/api/v1/namespaces/${namespace}/services/${name}/status`, {
        body: { status: { loadBalancer: { ingress: [{ ip }] } } },
        headers: { 'content-type': 'application/merge-patch+json' },
      })

    const web = '/api/v1/namespaces/quorate-system/services/web'

    /** Creates and records the Service as release 0.4.0 did. */
    const installTestServer = async () => {
      const record = { namespace: 'kube-system', name: 'quorate-written' }
      const metadata = { name: 'web', namespace: 'quorate-system' }
      const spec = { type: 'LoadBalancer', ports: [{ port: 80 }] }
      const objects = [{ apiVersion: 'v1', kind: 'Service', metadata, spec }]

      const reviews = await reviewObjects({}, server.client, { record, objects })
      await applyReviewedObjects(ctx(undefined), server.client, record, reviews)
      expect((await assignAddress('quorate-system', 'web', '10.99.0.200')).status).toBe(200)
    }

    const services = { shop: '10.99.0.208', own: '10.99.0.240', foreign: '192.0.2.1' }

    beforeAll(async () => {
      etcd = await EtcdCluster.start(etcdBinary(), 1)
      server = await ApiServer.start(apiServerBinary(), etcd)
    }, 180_000)
    afterAll(async () => {
      await server?.stop()
      await etcd?.stop()
    })

    it('frees the address of the former test server, also if the pool loses it', async () => {
      await install()
      await installTestServer()
      const smallerPool = ctx({ addressPool: ['10.99.0.201/32'] })

      const status = await step.observe(smallerPool, '')
      expect(status.losses).toEqual([])
      expect(status.differences).toContainEqual({
        of: 'Service quorate-system/web',
        action: 'delete',
        lines: [],
      })

      await step.run(smallerPool, '')
      expect(await server.client.find(web)).toBeUndefined()
      expect(await step.observe(smallerPool, '')).toEqual({ state: 'done' })
    }, 120_000)

    it('removes MetalLB only if the loss of addresses is accepted, and keeps the objects of the user', async () => {
      await install()
      await server.client.create({
        apiVersion: 'metallb.io/v1beta1',
        kind: 'IPAddressPool',
        metadata: { name: 'own', namespace: 'metallb-system' },
        spec: { addresses: ['10.99.0.240/32'] },
      })

      for (const [name, ip] of Object.entries(services)) {
        const spec = { type: 'LoadBalancer', ports: [{ port: 80 }] }
        await server.client.create({
          apiVersion: 'v1',
          kind: 'Service',
          metadata: { name, namespace: 'default' },
          spec,
        })

        await assignAddress('default', name, ip)
      }

      const status = await step.observe(ctx(undefined), '')
      expect(status.losses.map(({ application }) => application)).toEqual([
        'Service default/own',
        'Service default/shop',
      ])
      expect(status.differences).toContainEqual({
        of: 'DaemonSet metallb-system/speaker',
        action: 'delete',
        lines: [],
      })
      await expect(step.run(ctx(undefined), '')).rejects.toMatchObject({
        problem: { code: 'Q4337' },
      })
      expect(await server.client.find(speaker)).toBeDefined()

      await step.run(ctx(undefined, { acceptLoss: true }), '')
      expect(await server.client.find(speaker)).toBeUndefined()
      expect((await server.client.list(pools)).items.map(({ metadata }) => metadata.name)).toEqual([
        'own',
      ])
      expect((await server.client.get(namespace)).status.phase).toBe('Active')
      expect(await step.observe(ctx(undefined), '')).toEqual({ state: 'done' })
    }, 120_000)

    it('removes an unused MetalLB without confirmation, including its namespace but not its CRDs', async () => {
      await server.client.delete(`${pools}/own`)
      for (const name of Object.keys(services)) {
        await server.client.delete(`/api/v1/namespaces/default/services/${name}`)
      }
      await install()
      await installTestServer()

      expect(await step.observe(ctx(undefined), '')).toMatchObject({ state: 'todo', losses: [] })

      await step.run(ctx(undefined), '')
      expect((await server.client.get(namespace)).status.phase).toBe('Terminating')
      expect(await server.client.find(web)).toBeUndefined()
      expect((await server.client.list(pools)).items).toEqual([])
      expect(await step.observe(ctx(undefined), '')).toEqual({ state: 'done' })
    }, 120_000)
  },
)
