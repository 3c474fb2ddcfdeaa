import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { findObstacleInCluster } from '../../../../src/features/addons/operate/policy-default.js'
import { policyEnforcer } from '../../../../src/features/addons/render/network-policies.js'
import { afterPolicySetting } from '../../../../src/features/addons/steps/network-policies.js'
import { reconcileBuiltIn, reconcileManifests } from '../../../../src/features/addons/steps/sets.js'
import { nodes } from '../../../../src/model/cluster.js'
import { problemCodes } from '../../../../src/model/problem-codes.js'
import { withUnfinishedSteps } from '../../../../src/steps/unfinished-steps.js'
import { ApiServer, apiServerBinary } from '../../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../../client/support/etcd-cluster.js'
import { catchProblem, createAddonContext, objects } from '../support/addons.js'

const policiesPath = '/apis/networking.k8s.io/v1/networkpolicies'

const policy = (name, namespace = 'default', metadata = {}) => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name, namespace, ...metadata },
  spec: { podSelector: {} },
})

describe.skipIf(!etcdBinary() || !apiServerBinary())('NetworkPolicies in a real API server', () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-policies-'))
  let etcd: EtcdCluster
  let server: ApiServer
  let scripts: string[] = []

  const sh = async (script) => {
    scripts.push(script)
    return { exit: 0, stdout: '', stderr: '' }
  }

  const ctx = (networkPolicies, policies = [], overrides = {}) => {
    const path = join(mkdtempSync(join(dir, 'm')), 'objects.yaml')
    writeFileSync(path, JSON.stringify({ apiVersion: 'v1', kind: 'List', items: policies }))

    const addons = { networkPolicies, manifests: policies.length > 0 ? [path] : [] }
    return createAddonContext(server, addons, { fleet: { machine: () => ({ sh }) }, ...overrides })
  }

  /** Runs both steps at the same time, as a change does. The manifests have a head start. */
  const change = async (context) => {
    let unfinished = [{ id: 'addons/built-in', isChanging: true }]
    const manifests = withUnfinishedSteps(
      () => unfinished,
      () => afterPolicySetting(reconcileManifests).run(context, ''),
    )
    const builtIn = new Promise((resolve) => setTimeout(resolve, 1000))
      .then(() => reconcileBuiltIn.run(context, ''))
      .finally(() => {
        unfinished = []
      })

    await Promise.allSettled([builtIn, manifests])
    await Promise.all([builtIn, manifests])
  }

  const listPolicies = async () =>
    (await server.client.list(policiesPath)).items.map(({ metadata }) => metadata.name).sort()

  const hasEnforcer = async () =>
    (await server.client.find(await server.client.getObjectPath(policyEnforcer))) !== undefined

  const remove = async (object) => server.client.delete(await server.client.getObjectPath(object))

  const listLosses = async (context) =>
    (await reconcileBuiltIn.observe(context, '')).losses?.map(({ application }) => application) ??
    []

  // No pod runs here. While this node has no kubelet, no step waits for the enforcer.
  const lostNode = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: 'w-1' },
    status: { allocatable: { cpu: '1', memory: '1Gi', pods: '10' } },
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdBinary(), 1)
    server = await ApiServer.start(apiServerBinary(), etcd)
    await server.client.create(objects.namespace('quorate-system'))
    await server.client.create({
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: { name: 'default', namespace: 'default' },
    })
    await server.client.create(lostNode)
  }, 180_000)

  afterEach(async () => {
    await reconcileManifests.run(ctx(false), '')
    await reconcileBuiltIn.run(ctx(false), '')
    for (const { metadata } of (await server.client.list(policiesPath)).items) {
      await remove(policy(metadata.name, metadata.namespace))
    }
    scripts = []
  })

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
    rmSync(dir, { recursive: true })
  })

  it('are rejected with the reason and the ways on, and older ones can be deleted', async () => {
    const older = await server.client.create(
      policy('older', 'default', { finalizers: ['a.example/b'] }),
    )
    await change(ctx('reject'))

    await expect(server.client.create(policy('new'))).rejects.toThrow(/nft_queue.*: true.*false/)
    const path = await server.client.getObjectPath(older)
    await expect(server.client.patch(path, { spec: { ingress: [{}] } })).rejects.toThrow(
      /nft_queue/,
    )

    await server.client.delete(path)
    await server.client.patch(path, { metadata: { finalizers: null } })
    expect([await listPolicies(), await hasEnforcer()]).toEqual([[], false])
    expect(await reconcileBuiltIn.observe(ctx('reject'), '')).toMatchObject({ state: 'done' })
  })

  it('of a manifest are rejected in the change that begins to reject them', async () => {
    const { data } = await catchProblem(change(ctx('reject', [policy('new')])))
    expect([data.reason, await listPolicies()]).toEqual([expect.stringMatching(/nft_queue/), []])
  })

  it.each([
    [false, ['new']],
    [true, ['new', 'quorate-exempts-test-pods']],
  ])('of a manifest are accepted in the change from reject to %s', async (setting, names) => {
    await change(ctx('reject'))
    await change(ctx(setting, [policy('new')]))

    expect([await listPolicies(), await hasEnforcer()]).toEqual([names, setting])
  })

  it.each([
    ['kubectl', () => server.client.create(policy('deny'))],
    ['a manifest', () => change(ctx(false, [policy('deny')]))],
  ])(
    'from %s take effect only with consent, even if the plan has not seen them',
    async (_, create) => {
      expect(await listLosses(ctx(true))).toEqual([])
      await create()

      expect(await listLosses(ctx(true))).toEqual(['NetworkPolicy default/deny'])
      expect(await listLosses(ctx(true, [], { inService: async () => false }))).toEqual([])

      const refusal = await catchProblem(change(ctx(true, [policy('deny')])))
      expect([refusal.code, await hasEnforcer()]).toEqual([
        problemCodes['policy-takes-effect'],
        false,
      ])

      await change(ctx(true, [policy('deny')], { acceptLoss: true }))
      expect([await listLosses(ctx(true)), await hasEnforcer()]).toEqual([[], true])
    },
  )

  it('that deny everything in kube-system spare CoreDNS, for as long as they exist', async () => {
    const denying = ctx(true, [policy('deny', 'kube-system')])
    await change(denying)
    expect(await listPolicies()).toContain('quorate-exempts-coredns')
    expect(await reconcileBuiltIn.observe(denying, '')).toMatchObject({ state: 'done' })

    await reconcileManifests.run(ctx(true), '')
    await change(ctx(true))
    expect(await listPolicies()).toEqual(['quorate-exempts-test-pods'])
  })

  it('leave no rules on the nodes after enforcement is switched off', async () => {
    const enforcing = ctx(true)
    await change(enforcing)
    expect(scripts).toEqual([])

    await change(ctx(false))
    expect(scripts).toEqual(
      nodes(enforcing.cluster).map(() => expect.stringContaining('nft delete table')),
    )
  })

  it('are not enforced until the enforcer is ready, unless a node is down', async () => {
    await remove(lostNode)
    const context = ctx(true)
    context.cluster.addons.timeoutSeconds = 1
    const { code } = await catchProblem(reconcileBuiltIn.run(context, ''))
    await server.client.create(lostNode)

    expect(code).toBe(problemCodes['addon-not-ready'])
    await reconcileBuiltIn.run(context, '')
  })

  describe('get no default', () => {
    const findObstacle = (setting = true) => {
      const { cluster } = ctx(setting)
      return findObstacleInCluster(server.client, cluster, [cluster])
    }

    const podOnNode = (cpu) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'large', namespace: 'default' },
      spec: {
        nodeName: 'w-1',
        terminationGracePeriodSeconds: 0,
        containers: [{ name: 'app', image: 'app', resources: { requests: { cpu } } }],
      },
    })

    const ownEnforcer = {
      ...objects.deployment,
      kind: 'DaemonSet',
      metadata: policyEnforcer.metadata,
    }

    it.each([
      ['a policy exists', policy('deny'), /NetworkPolicy default\/deny/],
      ['the user runs the enforcer', ownEnforcer, /of its own/],
      ['a node is not in the file', { ...lostNode, metadata: { name: 'other' } }, /node other/],
      ['the enforcer would preempt a pod', podOnNode('960m'), /w-1 has no room/],
    ])('while %s', async (_, object, reason) => {
      await server.client.create(object)
      const obstacle = await findObstacle()
      await remove(object)

      expect(obstacle).toMatch(reason)
      expect(await findObstacle()).toBeUndefined()
    })

    it('unless the enforcer fits beside the pods', async () => {
      await server.client.create(podOnNode('950m'))
      expect(await findObstacle()).toBeUndefined()
    })
  })
})
