import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { probeNamespace, probeObjects } from '../../../src/render/probe.js'
import { withSmokeTestBaseline } from '../../../src/steps/smoke-test/binaries.js'
import { hasPassedEarly } from '../../../src/steps/smoke-test/early-pods.js'
import { testPodsPath } from '../../../src/steps/smoke-test/manifest.js'
import { binarySmokeTestPath } from '../../../src/steps/smoke-test/record.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { createAddonContext } from '../../features/addons/support/addons.js'
import { demo } from '../../support/demo.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { answerConnectionTest, isConnectionTest } from '../../support/pod-connections.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]
const conditions = [{ type: 'Ready', status: 'True' }]
const running = { phase: 'Running', podIP: '10.244.0.9', conditions }

const machines = [
  ...Array.from({ length: 20 }, (_, i) => ({ name: `w-${i + 1}`, roles: ['worker'] })),
  ...demo.machines.filter(({ roles }) => !roles.includes('worker')),
]
const firstNodes = ['cp-1', 'cp-2', 'cp-3', 'w-1', 'w-2', 'w-3', 'w-4', 'w-5']

describe.skipIf(!etcdPath || !serverPath)('before the upgrade of 23 nodes', () => {
  let etcd: EtcdCluster
  let server: ApiServer

  const setStatus = (name, status = {}) =>
    server.client.patch(`/api/v1/nodes/${name}/status`, {
      status: {
        conditions,
        allocatable: { pods: '110' },
        nodeInfo: { kubeletVersion: 'v1.30.0' },
        ...status,
      },
    })

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)
    server = await ApiServer.start(serverPath, etcd)
    await server.client.create(probeObjects(demo)[0])
    await server.client.apply({
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: { name: 'default', namespace: probeNamespace },
    })

    for (const { name } of machines) {
      await server.client.create({ apiVersion: 'v1', kind: 'Node', metadata: { name } })
      await setStatus(name)
    }
  })

  afterEach(async () => {
    vi.restoreAllMocks()
    for (const name of firstNodes) await setStatus(name)
  })

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  /** A pod starts at once, except on `slowNode`. On `isolatedNode`, it reaches nothing. */
  const setUp = ({ slowNode = '', isolatedNode = '' } = {}) => {
    const { client } = server
    const testedNodes = []
    const create = client.create.bind(client)

    vi.spyOn(client, 'create').mockImplementation(async (pod) => {
      const created = await create(pod)
      testedNodes.push(pod.spec.nodeName)
      if (pod.spec.nodeName === slowNode) return created

      return client.patch(`${testPodsPath}/${pod.metadata.name}/status`, { status: running })
    })

    vi.spyOn(client, 'proxyPod').mockImplementation(async ({ name }) => {
      if (name === `trial-${isolatedNode}`) throw new Error('timed out')
      return { status: 200, body: Buffer.from(name) }
    })

    const respond = (host) => (host === 'kubernetes.default' ? 'HTTPS server' : 'probe-x7k2p')

    let nowMs = 0
    const sleep = async (ms) => {
      nowMs += ms
    }

    const notes = []
    const ctx = createAddonContext(server, undefined, {
      cluster: { ...demo, machines },
      fleet: fakeFleet(machines, (script) => ({
        stdout: isConnectionTest(script) ? answerConnectionTest(script, respond) : 'end\n',
      })),
      clock: { nowMs: () => nowMs, sleep },
      facts: async () => ({ files: {}, units: { 'kubelet.service': 'active' } }),
      invalidateCache: () => {},
      emit: ({ text }) => notes.push(text),
    })

    return { ctx, testedNodes, notes }
  }

  it('eight nodes run their pod before the first changes, and the others in their turn', async () => {
    const { ctx, testedNodes } = setUp()
    const testedBeforeChange = []
    const step = withSmokeTestBaseline({
      observe: async () => ({ state: 'todo', reason: '', interrupts: ['kubelet'] }),
      run: async () => void testedBeforeChange.push(testedNodes.length),
    })

    for (const name of ['cp-2', 'w-1', 'w-6']) {
      await step.run(ctx, name)
      const record = await ctx.fleet.machine(name).read(binarySmokeTestPath)
      expect(JSON.parse(record).unreached).toEqual([])
    }

    expect(testedBeforeChange).toEqual([8, 8, 9])
    expect(testedNodes.toSorted()).toEqual([...firstNodes, 'w-6'])
    expect((await server.client.list(testPodsPath)).items).toEqual([])
  })

  it('a node whose pod is slow or fails is left for its turn, without a warning', async () => {
    const { ctx, notes } = setUp({ slowNode: 'w-1', isolatedNode: 'w-2' })

    expect(await hasPassedEarly(ctx, 'cp-1')).toBe(true)
    expect(await hasPassedEarly(ctx, 'w-1')).toBe(false)
    expect(await hasPassedEarly(ctx, 'w-2')).toBe(false)
    expect(ctx.clock.nowMs()).toBeLessThanOrEqual(4000)
    expect(notes).toEqual([])
  })

  it('a node that is down or has the version gets no pod', async () => {
    await setStatus('w-1', { conditions: [{ type: 'Ready', status: 'Unknown' }] })
    await setStatus('cp-1', { nodeInfo: { kubeletVersion: demo.kubernetesVersion } })
    const { ctx, testedNodes } = setUp()

    expect([await hasPassedEarly(ctx, 'cp-1'), testedNodes]).toEqual([false, []])
    expect(await hasPassedEarly(ctx, 'cp-2')).toBe(true)
    expect(testedNodes.toSorted()).toEqual(['cp-2', 'cp-3', 'w-2', 'w-3', 'w-4', 'w-5'])
  })

  it('a success no longer counts if the node is full or down, or after five minutes', async () => {
    const { ctx } = setUp()
    expect(await hasPassedEarly(ctx, 'w-1')).toBe(true)

    await setStatus('w-1', { allocatable: { pods: '0' } })
    await setStatus('w-2', { conditions: [{ type: 'Ready', status: 'False' }] })
    expect(await hasPassedEarly(ctx, 'w-1')).toBe(false)
    expect(await hasPassedEarly(ctx, 'w-2')).toBe(false)
    expect(await hasPassedEarly(ctx, 'w-3')).toBe(true)

    await ctx.clock.sleep(301_000)
    expect(await hasPassedEarly(ctx, 'w-3')).toBe(false)
  })
})
