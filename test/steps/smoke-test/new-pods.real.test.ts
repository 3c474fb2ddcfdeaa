import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { dryRunCreate } from '../../../src/observe/restrictions.js'
import { probeNamespace, probeObjects } from '../../../src/render/probe.js'
import { withAdmissionGuard } from '../../../src/steps/kubelet-admission/guard.js'
import { listTargetsUnreachedByAll } from '../../../src/steps/smoke-test/connections.js'
import { buildTestPod, testPodsPath } from '../../../src/steps/smoke-test/manifest.js'
import { findNewPodRegressions, measureNewPods } from '../../../src/steps/smoke-test/new-pods.js'
import { predictUntestable } from '../../../src/steps/smoke-test/testability.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { catchProblem, createAddonContext } from '../../features/addons/support/addons.js'
import { demo } from '../../support/demo.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { answerConnectionTest, isConnectionTest } from '../../support/pod-connections.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]
const conditions = [{ type: 'Ready', status: 'True' }]
const running = { phase: 'Running', podIP: '10.244.0.9', conditions }

describe.skipIf(!etcdPath || !serverPath)('on a node whose CPU is fully requested', () => {
  let etcd: EtcdCluster
  let server: ApiServer

  const create = (kind, name, fields = {}, namespace = probeNamespace) =>
    server.client.create({ apiVersion: 'v1', kind, metadata: { name, namespace }, ...fields })

  const createProbe = async (name, status) => {
    const probe = buildTestPod(demo, 'w-2', name)
    probe.metadata.labels['app.kubernetes.io/name'] = 'probe'
    await server.client.create(probe)
    await server.client.patch(`${testPodsPath}/${name}/status`, { status })
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)
    server = await ApiServer.start(serverPath, etcd)
    const { client } = server
    await client.create(probeObjects(demo)[0])
    for (const namespace of ['default', probeNamespace]) {
      await client.apply({
        apiVersion: 'v1',
        kind: 'ServiceAccount',
        metadata: { name: 'default', namespace },
      })
    }

    const capacity = { pods: '110', cpu: '1', memory: '1Gi' }
    for (const name of ['w-1', 'w-2']) {
      await client.create({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name },
        status: { conditions, capacity },
      })
    }

    const containers = [{ name: 'db', image: 'none', resources: { requests: { cpu: '1' } } }]
    await create(
      'Pod',
      'db',
      { spec: { nodeName: 'w-1', nodeSelector: { tier: 'db' }, containers } },
      'default',
    )

    await createProbe('probe', running)
  })

  afterEach(() => vi.restoreAllMocks())
  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  /** Each poll takes `pollMs`. `getStatus` stands in for the kubelet, and `reaches` for the network. */
  const setUp = ({
    getStatus = () => running,
    reaches = () => true,
    kubelet = 'active',
    pollMs = 5000,
    backend = 'probe-x7k2p',
  } = {}) => {
    let nowMs = 0
    const sleep = async () => {
      nowMs += pollMs
      await server.client.patch(`${testPodsPath}/trial-w-1/status`, { status: getStatus(nowMs) })
    }

    vi.spyOn(server.client, 'proxyPod').mockImplementation(async ({ name }, path) => {
      if (!reaches({ name, path, nowMs })) throw new Error('timed out')
      return { status: 200, body: Buffer.from(name) }
    })

    const respond = (host) => (host === 'kubernetes.default' ? 'HTTPS server' : backend)
    const fleet = fakeFleet(demo.machines, (script) =>
      isConnectionTest(script) ? { stdout: answerConnectionTest(script, respond) } : undefined,
    )

    const notes = []
    const ctx = createAddonContext(server, undefined, {
      fleet,
      clock: { nowMs: () => nowMs, sleep },
      timing: { node: { statusUpdateMs: 1000, leaseDurationMs: 4000 } },
      bundleVersions: {},
      inService: async () => true,
      facts: async () => ({ files: {}, versions: {}, units: { 'kubelet.service': kubelet } }),
      emit: ({ text }) => notes.push(text),
    })

    return { ctx, notes, test: () => findNewPodRegressions(ctx, 'w-1', { unreached: [] }) }
  }

  it('a new pod that starts in the usual time is tested without listing anything', async () => {
    const { test } = setUp({ pollMs: 500, getStatus: (nowMs) => (nowMs > 2000 ? running : {}) })
    const list = vi.spyOn(server.client, 'list')

    expect(await test()).toEqual([])
    expect(server.client.proxyPod).toHaveBeenCalledTimes(1)
    expect(list).not.toHaveBeenCalled()
  })

  it('a Service that leads to another pod than a probe is not reached', async () => {
    expect(await setUp({ backend: 'web-1' }).test()).toEqual([
      'a new pod does not reach probe.quorate-system: web-1',
    ])
  })

  it('a comparison with older pods reads more than a few only if those are not ready', async () => {
    const names = Array.from({ length: 12 }, (_, i) => `older-${String(i).padStart(2, '0')}`)
    for (const name of names) await createProbe(name, {})
    const { ctx } = setUp({ reaches: () => false })
    const list = vi.spyOn(server.client, 'list')
    const countListedPods = async () => {
      list.mockClear()
      expect(await listTargetsUnreachedByAll(server.client, ctx)).toHaveLength(2)
      return list.mock.settledResults.map(({ value }) => value.items.length)
    }

    expect(await countListedPods()).toEqual([8, 13])

    for (const name of names.slice(0, 2)) {
      await server.client.patch(`${testPodsPath}/${name}/status`, { status: running })
    }
    expect(await countListedPods()).toEqual([8])

    for (const name of names) await server.client.delete(`${testPodsPath}/${name}`, { graceMs: 0 })
  })

  it('a new pod that alone reaches nothing is not waited for', async () => {
    const { test } = setUp({
      reaches: ({ name, path, nowMs }) => name === 'probe' || path === '/healthz' || nowMs > 40_000,
    })
    expect(await test()).toContain('a new pod does not reach kubernetes.default: timed out')
  })

  it.each(
    Object.entries({
      'starts slowly': { getStatus: (nowMs) => (nowMs > 90_000 ? running : {}) },
      'responds slowly': { reaches: ({ name, nowMs }) => name === 'probe' || nowMs > 90_000 },
      'fails like the older pods': {
        reaches: ({ path, nowMs }) => path === '/healthz' || nowMs > 90_000,
      },
    }),
  )('a new pod that %s is waited for', async (_, behaviour) => {
    expect(await setUp(behaviour).test()).toEqual([])
  })

  it('a NetworkPolicy that blinds the test is named', async () => {
    await create('NetworkPolicy', 'deny', { apiVersion: 'networking.k8s.io/v1', spec: {} })
    const { ctx, notes } = setUp({ reaches: () => false })

    expect(await measureNewPods(ctx, 'w-1')).toHaveLength(2)
    expect(notes).toEqual([expect.stringMatching(/not tested.*quorate-system\/deny/)])
  })

  it('a failure of the node itself does not stop the change', async () => {
    const { ctx, notes } = setUp({ getStatus: () => ({ phase: 'Failed', reason: 'Evicted' }) })

    expect(await measureNewPods(ctx, 'w-1')).toBeUndefined()
    expect(notes).toEqual([expect.stringMatching(/not tested.*Evicted/)])
    expect(ctx.clock.nowMs()).toBeLessThan(60_000)
  })

  it('a lack of room stops the change, unless it raises maxPods', async () => {
    const { ctx } = setUp({ getStatus: () => ({ phase: 'Failed', reason: 'OutOfpods' }) })
    const cluster = { ...ctx.cluster, kubelet: { config: { maxPods: 200 } } }

    expect(await catchProblem(measureNewPods(ctx, 'w-1'))).toMatchObject({ code: 'Q4343' })
    expect(await measureNewPods({ ...ctx, cluster }, 'w-1')).toEqual(['no room'])
  })

  it('a pod that would be rejected stops the restart of a kubelet, but not its start', async () => {
    const run = vi.fn()
    const step = withAdmissionGuard({ observe: async () => ({ state: 'todo', reason: '' }), run })
    expect(await catchProblem(step.run(setUp().ctx, 'w-1'))).toMatchObject({ code: 'Q4511' })
    expect(run).not.toHaveBeenCalled()

    const { ctx, notes } = setUp({ kubelet: 'inactive' })
    expect(await step.observe(ctx, 'w-1')).not.toHaveProperty('losses')
    await step.run(ctx, 'w-1')
    expect(run).toHaveBeenCalled()
    expect(notes).toEqual([expect.stringMatching(/default\/db.*tier=db/)])
  })

  it('the test pod fits, until a LimitRange makes it request CPU', async () => {
    const predict = (node) => predictUntestable(setUp().ctx, node, { needsRoom: true })
    expect(await predict('w-1')).toEqual([])

    const limits = [
      {
        type: 'Container',
        min: { cpu: '200m', memory: '128Mi' },
        maxLimitRequestRatio: { cpu: '1' },
      },
    ]
    await create('LimitRange', 'strict', { spec: { limits } })
    await vi.waitUntil(
      () => dryRunCreate(server.client, testPodsPath, buildTestPod(demo, 'w-1'), {}),
      { timeout: 30_000 },
    )

    expect(await predict('w-2')).toEqual([])
    expect(await predict('w-1')).toMatchObject([
      { problem: { data: { reason: expect.stringContaining('no allocatable cpu') } } },
    ])
  })
})
