import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { withComponentRemoval } from '../../src/features/addons/steps/disabled-components.js'
import { runProcess } from '../../src/machine/process.js'
import type { Cluster, MachineSpec } from '../../src/model/cluster.js'
import { declareObjects } from '../../src/steps/cluster-objects.js'
import type { StepContext } from '../../src/steps/context.js'
import { buildSuccessorNode } from '../../src/steps/node-settings.js'
import { declareNodes, withDeclaredNode } from '../../src/steps/nodes.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { mayMount } from '../machine/support/may-mount.js'
import { stacked } from '../render/support/clusters.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !serverPath)('settings of nodes in a real API server', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath ?? '', 1)
    server = await ApiServer.start(serverPath ?? '', etcd)
    await server.client.apply({
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: { name: 'default', namespace: 'default' },
    })
  }, 180_000)

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  const path = '/api/v1/nodes/w-2'
  beforeEach(() => server.client.delete(path))

  const createContext = (cluster: Cluster, overrides: object = {}) =>
    ({
      cluster,
      api: async () => server.client,
      resetApiClient: () => {},
      emit: () => {},
      ...overrides,
    }) as unknown as StepContext

  const withWorker = (
    settings: Partial<MachineSpec>,
    overrides: Partial<Cluster> = {},
  ): Cluster => ({
    ...stacked(),
    ...overrides,
    machines: stacked().machines.map((machine) =>
      machine.name === 'w-2' ? { ...machine, ...settings } : machine,
    ),
  })

  const observe = (cluster: Cluster) => declareNodes.observe(createContext(cluster), '')

  const declare = async (cluster: Cluster, overrides: object = {}) => {
    await declareNodes.run(createContext(cluster, overrides), '')
    expect(await observe(cluster)).toMatchObject({ state: 'done' })
  }

  const getNode = () => server.client.get(path)

  const listTaints = async () =>
    ((await getNode()).spec.taints ?? []).flatMap(({ key, value }) =>
      key.endsWith('/not-ready') ? [] : [`${key}=${value ?? ''}`],
    )

  const patchAsUser = async (body: object) => {
    const headers = { 'content-type': 'application/merge-patch+json' }
    expect(
      (await server.client.raw('PATCH', `${path}?fieldManager=kubectl`, { body, headers })).status,
    ).toBe(200)
  }

  const addTaint = async (key: string) =>
    patchAsUser({
      spec: { taints: [...(await getNode()).spec.taints, { key, effect: 'NoSchedule' }] },
    })

  const db = { labels: { tier: 'db' }, taints: ['dedicated=db:NoSchedule'] }

  it('adds, changes and removes the labels and taints of the cluster file, and keeps those of others', async () => {
    await declare(withWorker(db))
    await addTaint('own')
    await patchAsUser({ metadata: { labels: { disk: 'ssd' } } })

    const changed = withWorker({
      labels: { tier: 'web' },
      taints: ['dedicated=web:NoSchedule', 'own:NoSchedule'],
    })

    expect((await observe(changed)).differences?.[0]?.lines).toEqual(
      expect.arrayContaining([
        '-label tier=db',
        '+label tier=web',
        '+taint dedicated=web:NoSchedule',
      ]),
    )

    await declare(changed)
    expect(await listTaints()).toEqual(['own=', 'dedicated=web'])

    await declare(stacked())
    await declare(withWorker({ zone: 'other' }))
    expect(await listTaints()).toEqual(['own='])
    expect((await getNode()).spec.taints).toHaveLength(2)
    expect((await getNode()).metadata.labels).toMatchObject({ disk: 'ssd' })
    expect((await getNode()).metadata.labels).not.toHaveProperty('tier')
  })

  it('keeps a taint that is added between reading and declaring the node', async () => {
    await declare(stacked())
    let isFirst = true

    const apply = async (object, options) => {
      if (isFirst) await addTaint('late')
      isFirst = false
      return server.client.apply(object, options)
    }

    const client = {
      apply,
      find: (apiPath) => server.client.find(apiPath),
      list: (apiPath, options) => server.client.list(apiPath, options),
    }

    await declare(withWorker(db), { api: async () => client })
    expect(await listTaints()).toEqual(['late=', 'dedicated=db'])
  })

  it('gives a new host its settings before its kubelet starts, and can still remove them', async () => {
    const cluster = withWorker(db)
    await declare(cluster)
    await addTaint('own')

    const successor = buildSuccessorNode(cluster, cluster.machines.at(-1), await getNode())
    await server.client.delete(path)
    await server.client.create(successor)

    const taintsAtStart: string[] = []
    const start = withDeclaredNode({
      observe: declareNodes.observe,
      run: async () => void taintsAtStart.push(...(await listTaints())),
    })

    await start.run(
      createContext(cluster, { facts: async () => ({ units: {} }), inService: async () => true }),
      'w-2',
    )

    expect(taintsAtStart).toEqual(['own=', 'dedicated=db'])

    await declare(stacked())
    expect(await listTaints()).toEqual(['own='])
    expect((await getNode()).metadata.labels).not.toHaveProperty('tier')
  })

  it('leaves a new node to the cloud controller, once', async () => {
    const cloud = withWorker({}, { cloudProvider: 'external' })
    await declare(cloud)
    expect(await listTaints()).toEqual(['node.cloudprovider.kubernetes.io/uninitialized=true'])

    await declare(stacked())
    expect(await listTaints()).toEqual([])

    await server.client.delete(path)
    await declare(cloud)
    await patchAsUser({ spec: { taints: null, providerID: 'test://w-2' } })
    expect(await observe(cloud)).toMatchObject({ state: 'done' })

    await declare(withWorker(db, { cloudProvider: 'external' }))
    expect(await listTaints()).toEqual(['dedicated=db'])
  })

  it('names the applications that a taint would evict', async () => {
    await declare(stacked())

    const createPod = (name: string, tolerations: object[]) =>
      server.client.create({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name, namespace: 'default' },
        spec: { nodeName: 'w-2', tolerations, containers: [{ name, image: 'none' }] },
      })

    const toleration = { key: 'dedicated', operator: 'Exists', effect: 'NoExecute' }
    await Promise.all([
      createPod('web', []),
      createPod('db', [toleration]),
      createPod('cache', [{ ...toleration, tolerationSeconds: 60 }]),
    ])

    const listLosses = async (settings) =>
      ((await observe(withWorker(settings))).losses ?? []).map(({ application }) => application)

    const evicting = { taints: ['dedicated=db:NoExecute'] }
    expect(await listLosses(db)).toEqual([])
    expect(await listLosses(evicting)).toEqual(['Pod default/cache', 'Pod default/web'])
    await expect(declare(withWorker(evicting))).rejects.toThrow('Q4511')
    expect(await listTaints()).toEqual([])

    await declare(withWorker(evicting), { acceptLoss: true })
    expect(await listLosses(evicting)).toEqual([])
  })

  it('names the DaemonSets that no longer select a node with other labels', async () => {
    await declare(withWorker({ labels: { tier: 'db' } }))

    const requiring = (expression) => ({
      affinity: {
        nodeAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: {
            nodeSelectorTerms: [{ matchExpressions: [expression] }],
          },
        },
      },
    })

    const placements = {
      affinity: requiring({ key: 'tier', operator: 'In', values: ['db', 'cache'] }),
      exclusion: requiring({ key: 'edge', operator: 'DoesNotExist' }),
      selector: { nodeSelector: { tier: 'db' } },
    }

    for (const [name, placement] of Object.entries(placements)) {
      const [type, metadata] = [
        { apiVersion: 'apps/v1', kind: 'DaemonSet' },
        { name, namespace: 'default' },
      ]
      const containers = [{ name, image: 'none' }]
      const template = { metadata: { labels: { name } }, spec: { ...placement, containers } }

      const owner = await server.client.create({
        ...type,
        metadata,
        spec: { selector: { matchLabels: { name } }, template },
      })

      const ownerReferences = [{ ...type, name, uid: owner.metadata.uid, controller: true }]
      await server.client.create({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { ...metadata, ownerReferences },
        spec: { nodeName: 'w-2', containers },
      })
    }

    const listLosses = async (labels) =>
      ((await observe(withWorker({ labels }))).losses ?? []).map(
        ({ application }) => application.split('/')[1],
      )

    expect(await listLosses({})).toEqual(['affinity', 'selector'])
    expect(await listLosses({ tier: 'cache' })).toEqual(['selector'])
    expect(await listLosses({ tier: 'db', edge: 'yes' })).toEqual(['exclusion'])
    expect(await listLosses({ tier: 'db', disk: 'ssd' })).toEqual([])
  })

  it('removes CoreDNS only with --accept-loss, and leaves a replacement alone', async () => {
    const step = withComponentRemoval(declareObjects)
    const enabled = { ...stacked(), loadBalancer: undefined }
    const disabled = { ...enabled, dns: { replicas: 2, enabled: false } }
    const [deployment, service] = [
      '/apis/apps/v1/namespaces/kube-system/deployments/coredns',
      '/api/v1/namespaces/kube-system/services/kube-dns',
    ]

    await step.run(createContext(enabled), '')
    expect((await step.observe(createContext(disabled), '')).losses).toMatchObject([
      { application: 'Deployment kube-system/coredns' },
    ])
    await expect(step.run(createContext(disabled), '')).rejects.toThrow('Q4512')
    expect(await server.client.find(deployment)).toBeDefined()

    await step.run(createContext(disabled, { acceptLoss: true }), '')
    expect([await server.client.find(deployment), await server.client.find(service)]).toEqual([
      undefined,
      undefined,
    ])

    await server.client.apply({
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'kube-dns', namespace: 'kube-system' },
      spec: { ports: [{ port: 53 }] },
    })

    expect(await step.observe(createContext(disabled), '')).toEqual({ state: 'done' })
  })

  it.runIf(mayMount())(
    'removes kube-proxy, then its rules, and continues after an interruption',
    async () => {
      const step = withComponentRemoval(declareObjects)
      const enabled = { ...stacked(), loadBalancer: undefined }
      const disabled = { ...enabled, kubeProxy: { enabled: false } }
      await server.client.delete('/api/v1/namespaces/kube-system/services/kube-dns')
      await step.run(createContext(enabled), '')

      const failingFleet = { machine: () => expect.fail('killed') }
      await expect(
        step.run(createContext(disabled, { acceptLoss: true, fleet: failingFleet }), ''),
      ).rejects.toThrow('killed')
      expect(
        await server.client.find('/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy'),
      ).toBeUndefined()
      expect(await step.observe(createContext(disabled), '')).toMatchObject({
        state: 'todo',
        losses: [],
      })

      const tables = new Set<string>()

      const sh = async (script: string) => {
        const stdin = `nft add table ip kube-proxy; nft add table ip other\n(\n${script}\n) && nft list tables`
        const result = await runProcess(['unshare', '--net', 'sh'], { stdin })
        tables.add(result.stdout)
        return result
      }

      await step.run(createContext(disabled, { fleet: { machine: () => ({ sh }) } }), '')
      expect([...tables]).toEqual(['table ip other\n'])
      expect(await step.observe(createContext(disabled), '')).toEqual({ state: 'done' })
    },
  )
})
