import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/model/cluster.js'
import type { StepContext } from '../../src/steps/context.js'
import { declareNodes } from '../../src/steps/nodes.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { colocated, stacked } from '../render/support/clusters.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !serverPath)('nodes in a real API server', () => {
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

  const createContext = (cluster: Cluster, client: object = server.client) => {
    return {
      cluster,
      api: async () => client,
      resetApiClient: () => {},
      emit: () => {},
    } as unknown as StepContext
  }

  const observeState = async (cluster: Cluster) =>
    (await declareNodes.observe(createContext(cluster), '')).state

  const declare = (cluster: Cluster) => declareNodes.run(createContext(cluster), '')
  const getNode = (name: string) => server.client.get(`/api/v1/nodes/${name}`)

  const patchAsUser = (name: string, body: object) =>
    server.client.raw('PATCH', `/api/v1/nodes/${name}?fieldManager=terraform`, {
      body,
      headers: { 'content-type': 'application/merge-patch+json' },
    })

  const withAddresses = (lastOctets: Record<string, number>): Cluster => ({
    ...stacked(),
    machines: stacked().machines.map((machine) =>
      lastOctets[machine.name]
        ? { ...machine, address: `10.99.0.${lastOctets[machine.name]}` }
        : machine,
    ),
  })

  const taint = { key: 'dedicated', value: 'db', effect: 'NoSchedule' }
  const settings = {
    metadata: {
      labels: { disk: 'ssd' },
      annotations: { rack: '7' },
      finalizers: ['example.test/keep'],
    },
    spec: { unschedulable: true, taints: [taint] },
  }

  const expectKept = async (podCIDR: string) => {
    expect(await getNode('w-2')).toMatchObject({
      ...settings,
      spec: { unschedulable: true, podCIDR, taints: expect.arrayContaining([taint]) },
    })
  }

  it('get the subnets of swapped addresses, and keep the settings of the user', async () => {
    await declare(stacked())
    await patchAsUser('w-2', settings)

    const status = { allocatable: { cpu: '2', pods: '110' } }
    await server.client.patch('/api/v1/nodes/w-2/status', { status })

    const { uid } = (await getNode('cp-1')).metadata
    const swapped = withAddresses({ 'w-1': 32, 'w-2': 31, 'cp-3': 24 })
    expect(await observeState(swapped)).toBe('todo')

    await declare(swapped)
    await expectKept('10.244.31.0/24')
    expect(await getNode('w-1')).toMatchObject({ spec: { podCIDR: '10.244.32.0/24' } })
    expect((await getNode('cp-3')).spec.taints.map(({ key }) => key)).toContain(
      'node-role.kubernetes.io/control-plane',
    )
    expect((await getNode('cp-1')).metadata.uid).toBe(uid)
    expect((await getNode('w-2')).status).toMatchObject(status)
    expect((await getNode('w-2')).metadata.managedFields.map(({ manager }) => manager)).toContain(
      'terraform',
    )
    expect(await observeState(swapped)).toBe('done')
  })

  it.each([
    ['', 40],
    [', and its kubelet registers it', 41],
  ])(
    'keep them if the command is killed after it has deleted a node%s',
    async (registers, lastOctet) => {
      const moved = withAddresses({ 'w-1': 32, 'w-2': lastOctet, 'cp-3': 24 })
      const failingClient = new Proxy(server.client, {
        get: (client, name) =>
          name === 'create'
            ? () => Promise.reject(new Error('killed'))
            : (client[name]?.bind?.(client) ?? client[name]),
      })

      await expect(declareNodes.run(createContext(moved, failingClient), '')).rejects.toThrow(
        'killed',
      )
      expect(await server.client.find('/api/v1/nodes/w-2')).toBeUndefined()

      if (registers) {
        await server.client.create({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'w-2' } })
      }
      await declare(moved)
      await expectKept(`10.244.${lastOctet}.0/24`)
      expect(await observeState(moved)).toBe('done')
    },
  )

  it('tell flannel their address if they can hold the virtual IP, unless flannel uses another network', async () => {
    const annotation = 'flannel.alpha.coreos.com/node-public-ip'

    const withPlugin = (text: string) => ({
      ...colocated(),
      network: { ...colocated().network, plugin: { kind: 'manifest', path: 'p', text } },
    })

    const getFlannelAddress = async (name: string) =>
      (await getNode(name)).metadata.annotations?.[annotation]

    await declare(withPlugin('flanneld --iface=eth1'))
    expect(await getFlannelAddress('m-2')).toBeUndefined()

    const setPublicIp = (address: string) =>
      patchAsUser('m-1', {
        metadata: { annotations: { 'flannel.alpha.coreos.com/public-ip': address } },
      })

    await setPublicIp('192.168.7.1')
    expect(await observeState(withPlugin('flanneld'))).toBe('done')

    await setPublicIp(colocated().endpoint.address)
    expect(await observeState(withPlugin('flanneld'))).toBe('todo')

    await declare(withPlugin('flanneld'))
    expect([await getFlannelAddress('m-1'), await getFlannelAddress('m-2')]).toEqual([
      '10.99.0.21',
      '10.99.0.22',
    ])
    expect(await observeState(withPlugin('flanneld'))).toBe('done')
  })

  it('keep their subnets with a new plugin, and tell flannel their address without a virtual IP', async () => {
    const routed = { ...stacked(), balancer: 'external' }
    const ownPlugin = { ...routed, network: { ...routed.network, plugin: { kind: 'none' } } }
    const charts = [{ name: 'flannel', values: { flannel: { args: ['--iface=eth1'] } } }]
    await declare(routed)
    expect(await observeState({ ...ownPlugin, addons: { charts } })).toBe('done')

    await declare(ownPlugin)
    expect(await getNode('w-1')).toMatchObject({
      metadata: { annotations: { 'flannel.alpha.coreos.com/node-public-ip': '10.99.0.31' } },
      spec: { podCIDR: '10.244.31.0/24' },
    })
  })
})
