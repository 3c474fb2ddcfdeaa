import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import {
  buildConfigMap,
  clusterInfo,
  kubeadmConfig,
  kubeletConfig,
} from '../../../src/render/kubeadm-objects.js'
import { applyNetworkPlugin, declareObjects } from '../../../src/steps/cluster-objects.js'
import { uploadKubeadmConfig } from '../../../src/steps/kubeadm-records.js'
import { clusterWithPool } from '../../check/support/healthy.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { fakeFleet } from '../../support/fake-machine.js'

const corefile = '/api/v1/namespaces/kube-system/configmaps/coredns'
const coredns = '/apis/apps/v1/namespaces/kube-system/deployments/coredns'
const stub = 'corp.example:53 {\n    forward . 192.0.2.53\n}\n'

describe.skipIf(!etcdBinary() || !apiServerBinary())(
  'edits of objects in a real API server',
  () => {
    let etcd: EtcdCluster
    let server: ApiServer
    const cluster = {
      ...clusterWithPool,
      loadBalancer: { addressPool: ['10.99.0.200-10.99.0.209'] },
    }
    const fleet = fakeFleet(cluster.machines)
    const warnings = []

    const ctx = (change = {}, overrides = {}) => ({
      cluster: { ...cluster, ...change },
      fleet,
      api: async () => server.client,
      resetApiClient: () => {},
      desired: async () => [],
      inService: async () => true,
      emit: ({ problem }) => warnings.push(problem),
      ...overrides,
    })

    const get = (path) => server.client.get(path)

    /** Patches an object as `kubectl patch` does. */
    const edit = async (path, body, type = 'merge') => {
      const headers = { 'content-type': `application/${type}-patch+json` }
      const response = await server.client.raw('PATCH', `${path}?fieldManager=kubectl-patch`, {
        body,
        headers,
      })

      expect(response.status, response.body.toString()).toBe(200)
    }

    const addStub = async () =>
      edit(corefile, { data: { Corefile: (await get(corefile)).data.Corefile + stub } })

    const deleteRecord = () =>
      server.client.delete('/api/v1/namespaces/kube-system/secrets/quorate-written')

    beforeAll(async () => {
      etcd = await EtcdCluster.start(etcdBinary(), 1)
      server = await ApiServer.start(apiServerBinary(), etcd)
      await declareObjects.run(ctx(), '')
    }, 180_000)

    afterEach(async () => {
      await declareObjects.run(ctx({}, { overwrite: true, acceptLoss: true }), '')
      expect(await declareObjects.observe(ctx(), '')).toEqual({ state: 'done' })
      warnings.length = 0
    }, 60_000)

    afterAll(async () => {
      await server?.stop()
      await etcd?.stop()
    })

    it.each([true, false])(
      'keep a stub domain while something else changes (with a record: %s)',
      async (hasRecord) => {
        await addStub()
        if (!hasRecord) await deleteRecord()

        const scaledUp = ctx({ dns: { replicas: 3 } })
        const status = await declareObjects.observe(scaledUp, '')
        expect(status.edits).toEqual([
          {
            of: 'ConfigMap kube-system/coredns',
            field: 'spec.dns.stubDomains or spec.dns.upstreams',
            kept: true,
            lines: expect.arrayContaining(['+    corp.example:53 {']),
          },
        ])
        expect(status.differences).toEqual([
          {
            of: 'Deployment kube-system/coredns',
            action: 'update',
            lines: expect.arrayContaining(['-  replicas: 2', '+  replicas: 3']),
          },
        ])

        await declareObjects.run(scaledUp, '')
        expect([
          (await get(corefile)).data.Corefile.endsWith(stub),
          (await get(coredns)).spec.replicas,
        ]).toEqual([true, 3])
        expect(await declareObjects.observe(scaledUp, '')).toMatchObject({
          state: 'done',
          edits: [{ kept: true }],
        })
      },
    )

    it('keep replicas, tolerations, limits and labels while another field of the object changes', async () => {
      await edit(`${coredns}/scale`, { spec: { replicas: 5 } })
      const tolerations = [
        ...(await get(coredns)).spec.template.spec.tolerations,
        { key: 'dedicated', operator: 'Exists' },
      ]
      const containers = [{ name: 'coredns', resources: { limits: { memory: '1Gi' } } }]

      await edit(
        coredns,
        {
          metadata: { labels: { team: 'net' } },
          spec: { template: { spec: { tolerations, containers } } },
        },
        'strategic-merge',
      )

      await declareObjects.run(ctx({ endpoint: { ...cluster.endpoint, port: 7443 } }), '')

      const { metadata, spec } = await get(coredns)
      const [container] = spec.template.spec.containers
      expect([metadata.labels.team, spec.replicas, container.resources.limits.memory]).toEqual([
        'net',
        5,
        '1Gi',
      ])
      expect(spec.template.spec.tolerations).toEqual(tolerations)
      expect(container.env).toContainEqual({ name: 'KUBERNETES_SERVICE_PORT', value: '7443' })
    })

    it('block a new value for the same field, until --overwrite sets the object aside', async () => {
      await edit(`${coredns}/scale`, { spec: { replicas: 7 } })
      const change = { dns: { replicas: 3 } }

      expect((await declareObjects.observe(ctx(change), '')).edits).toMatchObject([
        { kept: false, field: 'spec.dns.replicas' },
      ])
      await expect(declareObjects.run(ctx(change), '')).rejects.toMatchObject({
        problem: { code: 'Q4331' },
      })
      expect((await get(coredns)).spec.replicas).toBe(7)

      await declareObjects.run(ctx(change, { overwrite: true }), '')
      expect((await get(coredns)).spec.replicas).toBe(3)

      const [{ machine, data }] = warnings
      expect(
        await fleet
          .machine(machine)
          .read(`${data.folder}/objects/Deployment/kube-system/coredns.yaml`),
      ).toContain('replicas: 7')
    })

    it('do not include removals, which are repaired', async () => {
      const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles/system:coredns'
      await edit(role, { rules: (await get(role)).rules.slice(1) })
      await edit(corefile, { data: { Corefile: null } })
      await edit(`${coredns}/scale`, { spec: { replicas: 0 } })
      await server.client.delete('/api/v1/namespaces/kube-system/services/kube-dns')

      const status = await declareObjects.observe(ctx(), '')
      expect([status.edits, status.differences.length]).toEqual([undefined, 4])

      await declareObjects.run(ctx(), '')
      expect(await declareObjects.observe(ctx(), '')).toEqual({ state: 'done' })
    })

    it('do not include what quorate has applied without recording it', async () => {
      await declareObjects.run(ctx({ dns: { replicas: 3 } }), '')
      await deleteRecord()

      const status = await declareObjects.observe(ctx(), '')
      expect([status.state, status.edits]).toEqual(['todo', undefined])
    })

    it('name the Service that a smaller pool takes the address from', async () => {
      for (const [name, ip] of Object.entries({
        stays: '10.99.0.200',
        shop: '10.99.0.208',
        foreign: '192.0.2.1',
      })) {
        const spec = { type: 'LoadBalancer', ports: [{ port: 80 }] }
        await server.client.create({
          apiVersion: 'v1',
          kind: 'Service',
          metadata: { name, namespace: 'default' },
          spec,
        })

        await edit(`/api/v1/namespaces/default/services/${name}/status`, {
          status: { loadBalancer: { ingress: [{ ip }] } },
        })
      }

      const smallerPool = { loadBalancer: { addressPool: ['10.99.0.200/30'] } }
      expect((await declareObjects.observe(ctx(smallerPool), '')).losses).toMatchObject([
        { loses: 'address', application: 'Service default/shop' },
      ])
      await expect(declareObjects.run(ctx(smallerPool), '')).rejects.toMatchObject({
        problem: { code: 'Q4336' },
      })
      expect(await declareObjects.observe(ctx(), '')).toEqual({ state: 'done' })

      await declareObjects.run(ctx(smallerPool, { acceptLoss: true }), '')
      expect(await declareObjects.observe(ctx(smallerPool), '')).toEqual({ state: 'done' })
    })

    it('follow the manifest of a plugin in its own format, and show nothing of its Secrets', async () => {
      const plugin = (password) => {
        const metadata = { name: 'plugin', namespace: 'default' }
        const text = [
          { apiVersion: 'v1', kind: 'Secret', metadata, stringData: { word: password } },
          { apiVersion: 'v1', kind: 'ResourceQuota', metadata, spec: { hard: { cpu: '0.1' } } },
        ]
          .map((object) => JSON.stringify(object))
          .join('\n---\n')

        return ctx({ network: { ...cluster.network, plugin: { kind: 'manifest', text } } })
      }

      await applyNetworkPlugin.run(plugin('first'), '')
      expect(await applyNetworkPlugin.observe(plugin('first'), '')).toEqual({ state: 'done' })

      await edit('/api/v1/namespaces/default/secrets/plugin', { stringData: { word: 'mine' } })
      expect(await applyNetworkPlugin.observe(plugin('first'), '')).toMatchObject({
        state: 'done',
        edits: [{ kept: true, lines: [] }],
      })
      expect(await applyNetworkPlugin.observe(plugin('second'), '')).toMatchObject({
        edits: [{ kept: false }],
        differences: [{ lines: [] }],
      })
    })

    it('stop kubeadm from replacing its ConfigMaps, if it has something new', async () => {
      for (const map of [kubeadmConfig, kubeletConfig, clusterInfo]) {
        await server.client.create(buildConfigMap(map, '1'))
      }

      await uploadKubeadmConfig.run(ctx(), '')
      await edit('/api/v1/namespaces/kube-system/configmaps/kubelet-config', {
        data: { kubelet: '2' },
      })
      expect(await uploadKubeadmConfig.observe(ctx(), '')).toMatchObject({
        state: 'done',
        edits: [{ kept: true, lines: expect.arrayContaining(['+  kubelet: "2"']) }],
      })

      const withNewCA = ctx(
        {},
        { desired: async () => [{ path: '/etc/kubernetes/pki/ca.crt', content: 'another' }] },
      )

      expect(await uploadKubeadmConfig.observe(withNewCA, '')).toMatchObject({
        state: 'todo',
        edits: [{ kept: false }],
      })
      await expect(uploadKubeadmConfig.run(withNewCA, '')).rejects.toMatchObject({
        problem: { code: 'Q4331' },
      })
    })
  },
)
