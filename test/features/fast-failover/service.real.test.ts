import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { findBundle } from '../../../src/bundle/ready.js'
import { isReady } from '../../../src/client/kubernetes-object.js'
import { defaults } from '../../../src/config/defaults.js'
import { testFastFailoverWrite } from '../../../src/features/fast-failover/observe/write.js'
import {
  createExemptionFinder,
  readServiceObjects,
} from '../../../src/features/fast-failover/probes.js'
import { fastFailoverObjects } from '../../../src/features/fast-failover/render/access.js'
import { runProcess } from '../../../src/machine/process.js'
import { packageFile } from '../../../src/package.js'
import {
  dropProbes,
  getNodeAddress,
  renewLease,
  startLocalService,
} from './support/local-service.js'

const bundle = await findBundle({ kubernetesVersion: defaults.kubernetesVersion })
const namespace = 'default'
const podsPath = `/api/v1/namespaces/${namespace}/pods`

const claim = { name: 'data', persistentVolumeClaim: { claimName: 'data' } }

/**
 * Each has a Service, and by default a ready pod of a ReplicaSet on `lost` and on `live`.
 * `headlessFor` adds a headless Service for its pods on these nodes.
 */
const applications = {
  deployment: {},
  'daemon-set': { owner: 'DaemonSet' },
  'stateful-set': { owner: 'StatefulSet' },
  'no-owner': { owner: null },
  claim: { pod: { volumes: [claim] } },
  headless: { service: { clusterIP: 'None' } },
  monitored: { headlessFor: ['lost', 'live'] },
  'last-of-headless': { headlessFor: ['lost'] },
  'internal-local': { service: { internalTrafficPolicy: 'Local' } },
  'external-local': { service: { type: 'NodePort', externalTrafficPolicy: 'Local' } },
  'last-endpoint': { nodes: ['lost'] },
  'outdated-slice': { unready: 'live' },
  'deleted-peer': { deleted: 'live' },
}

describe.skipIf(!bundle)('the service with a real API server', () => {
  let service: Awaited<ReturnType<typeof startLocalService>>

  const createPod = async (name, nodeName, { owner = 'ReplicaSet', pod, unready }) => {
    const { client } = service.server
    const ownerReferences = owner
      ? [{ apiVersion: 'apps/v1', kind: owner, name, uid: name, controller: true }]
      : []
    const spec = { nodeName, containers: [{ name: 'main', image: 'none' }], ...pod }
    const metadata = { name, namespace, ownerReferences, labels: { app: name } }
    await client.create({ apiVersion: 'v1', kind: 'Pod', metadata, spec })

    const conditions = [
      { type: 'ContainersReady', status: 'True' },
      { type: 'Ready', status: unready === nodeName ? 'False' : 'True' },
    ]
    const status = { phase: 'Running', podIP: '10.244.0.1', conditions }
    await client.patch(`${podsPath}/${name}/status`, { status })
  }

  const createSlice = (name, serviceName, pods) =>
    service.server.client.create({
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata: {
        name,
        namespace,
        ...(serviceName && { labels: { 'kubernetes.io/service-name': serviceName } }),
      },
      addressType: 'IPv4',
      ports: [{ port: 80 }],
      endpoints: pods.map(([podName, nodeName], i) => ({
        addresses: [`10.244.0.${i + 1}`],
        conditions: { ready: true },
        nodeName,
        ...(podName && { targetRef: { kind: 'Pod', namespace, name: podName } }),
      })),
    })

  const createService = async (name, fields, pods) => {
    const spec = { ports: [{ port: 80 }], ...fields }
    const metadata = { name, namespace }
    await service.server.client.create({ apiVersion: 'v1', kind: 'Service', metadata, spec })
    await createSlice(name, name, pods)
  }

  beforeAll(async () => {
    service = await startLocalService(bundle.binaries, ['lost', 'live'])

    for (const [name, options] of Object.entries(applications)) {
      const { nodes = ['lost', 'live'], deleted, headlessFor } = options
      for (const node of nodes.filter((candidate) => candidate !== deleted)) {
        await createPod(`${name}-${node}`, node, options)
      }

      const listPods = (nodeNames) => nodeNames.map((node) => [`${name}-${node}`, node])
      await createService(name, options.service, listPods(nodes))
      if (headlessFor) {
        await createService(`${name}-metrics`, { clusterIP: 'None' }, listPods(headlessFor))
      }
    }

    // Users can write their own EndpointSlices.
    await createSlice('no-service', undefined, [['deployment-lost', 'lost']])
    await createSlice('odd-targets', 'last-endpoint', [
      [undefined, 'live'],
      ["x' }\nendpoint default last-endpoint IPv4 live deployment-live TCP:", 'live'],
    ])
  }, 180_000)

  afterAll(() => service?.stop())

  it('tells a drill why each of the other pods is exempt', async () => {
    const objects = await readServiceObjects(service.server.client, namespace)
    const findExemption = createExemptionFinder(objects)
    const reasons = objects.pods
      .filter(({ spec }) => spec.nodeName === 'lost')
      .map((pod) => [pod.metadata.name.replace(/-lost$/, ''), findExemption(pod)])

    const isLast = (name) => `its Service ${name} has no ready pod on another node`
    expect(Object.fromEntries(reasons)).toStrictEqual({
      deployment: undefined,
      'daemon-set': undefined,
      monitored: undefined,
      'stateful-set': expect.stringContaining('its controller is of the kind StatefulSet'),
      'no-owner': 'no ReplicaSet or DaemonSet controls it',
      claim: 'it has a PersistentVolumeClaim',
      headless: 'it is in no Service with a cluster IP',
      'last-of-headless': isLast('last-of-headless-metrics'),
      'internal-local': 'its Service internal-local has the traffic policy Local',
      'external-local': 'its Service external-local has the traffic policy Local',
      'last-endpoint': isLast('last-endpoint'),
      'outdated-slice': isLast('outdated-slice'),
      'deleted-peer': isLast('deleted-peer'),
    })
  })

  describe('the dry run of its write', () => {
    const machine = {
      sh: (stdin, options) => {
        const env = { PATH: `${dirname(bundle.binaries.kubectl)}:${process.env.PATH}` }
        return runProcess(['sh'], { ...options, stdin, env })
      },
    }
    const testWrite = () =>
      testFastFailoverWrite(machine, undefined, {
        service: packageFile('guest/services/fast-failover'),
        directory: service.directory,
      })

    // The API server needs a moment to notice new roles, policies and webhooks.
    const expectWrite = (expected) =>
      vi.waitFor(async () => expect(await testWrite()).toMatchObject(expected), { timeout: 20_000 })

    const withObjects = async (objects, expected) => {
      const { client } = service.server
      for (const object of objects) await client.apply(object)
      try {
        await expectWrite(expected)
      } finally {
        for (const object of objects) await client.delete(await client.getObjectPath(object))
      }
      await expectWrite({ outcome: 'accepted' })
    }

    const apiVersion = 'admissionregistration.k8s.io/v1'
    const metadata = { name: 'owner' }
    const rules = [
      { apiGroups: [''], apiVersions: ['v1'], operations: ['UPDATE'], resources: ['pods/status'] },
    ]
    const denyUnless = (expression) => [
      {
        apiVersion,
        kind: 'ValidatingAdmissionPolicy',
        metadata,
        spec: {
          matchConstraints: { resourceRules: rules },
          validations: [{ expression, message: 'hands off' }],
        },
      },
      {
        apiVersion,
        kind: 'ValidatingAdmissionPolicyBinding',
        metadata,
        spec: { policyName: metadata.name, validationActions: ['Deny'] },
      },
    ]

    it('is accepted, changes no pod, and leaves no file', async () => {
      const listPods = async () => (await service.server.client.list(podsPath)).items
      const [pods, files] = [await listPods(), readdirSync(service.directory)]

      expect(await testWrite()).toEqual({ outcome: 'accepted', podCount: expect.any(Number) })
      expect(await listPods()).toEqual(pods)
      expect(readdirSync(service.directory)).toEqual(files)
    })

    it.each([
      ['all pods', 'false'],
      ['one application', "!object.metadata.name.startsWith('monitored')"],
    ])('quotes a policy that denies it for %s', (_, expression) =>
      withObjects(denyUnless(expression), {
        outcome: 'rejected',
        cause: 'admission',
        text: expect.stringMatching(/ValidatingAdmissionPolicy 'owner'.*hands off$/),
      }),
    )

    it('ignores a policy that only protects exempt pods', async () => {
      const { client } = service.server
      const objects = denyUnless("!object.metadata.name.startsWith('stateful-set')")
      for (const object of objects) await client.apply(object)

      const write = () => client.patch(`${podsPath}/stateful-set-lost/status`, {})
      await vi.waitFor(() => expect(write()).rejects.toThrow(), { timeout: 20_000 })
      await withObjects(objects, { outcome: 'accepted' })
    })

    it('quotes a webhook that cannot be called', () => {
      const webhook = {
        name: 'owner.example.com',
        rules,
        // The call fails, because the webhook has no caBundle.
        clientConfig: { url: `https://127.0.0.1:${service.server.port}/` },
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
      }

      return withObjects(
        [{ apiVersion, kind: 'ValidatingWebhookConfiguration', metadata, webhooks: [webhook] }],
        { cause: 'webhook', text: expect.stringContaining('"owner.example.com"') },
      )
    })

    it.each(['services', 'endpointslices', 'pods', 'pods/status'])(
      'quotes the missing permission for %s',
      async (resource) => {
        const { client } = service.server
        const role = fastFailoverObjects().find(({ kind }) => kind === 'ClusterRole')
        const otherRules = role.rules.filter(({ resources }) => !resources.includes(resource))

        await client.apply({ ...role, rules: otherRules })
        await expectWrite({
          cause: 'permission',
          text: expect.stringContaining(`resource "${resource}"`),
        }).finally(() => client.apply(role))
        await expectWrite({ outcome: 'accepted' })
      },
    )
  })

  it('marks only the stateless pods of a lost node whose Services keep an endpoint', async () => {
    const { client } = service.server
    const restoreProbes = await dropProbes(getNodeAddress(0))
    await vi
      .waitFor(
        async () => {
          await renewLease(client, 'live')
          expect(service.readLog()).toContain('lost: lost;')
        },
        { timeout: 50_000, interval: 300 },
      )
      .finally(restoreProbes)

    const { items } = await client.list(podsPath)
    const unreadyPods = items.filter((pod) => !isReady(pod))
    expect(unreadyPods.map(({ metadata }) => metadata.name)).toEqual([
      'daemon-set-lost',
      'deployment-lost',
      'monitored-lost',
      'outdated-slice-live',
    ])
    expect(unreadyPods[0].status.conditions).toMatchObject([
      { type: 'ContainersReady', status: 'True' },
      { type: 'Ready', status: 'False', reason: 'FastFailover' },
    ])
  }, 60_000)

  const kubectl = (...args) =>
    spawnSync(
      bundle.binaries.kubectl,
      [
        `--kubeconfig=${service.directory}/kubeconfig`,
        `--cache-dir=${service.directory}/test-cache`,
        ...args,
      ],
      { encoding: 'utf8' },
    )

  const notReady = { type: 'Ready', status: 'False' }

  it.each([
    ['make a pod ready', { status: { conditions: [{ ...notReady, status: 'True' }] } }],
    ['remove the condition', { status: { conditions: [{ type: 'Ready', $patch: 'delete' }] } }],
    ['change another condition', { status: { conditions: [{ ...notReady, type: 'Other' }] } }],
    ['change a label', { metadata: { labels: { app: 'other' } } }],
    ['remove the labels', { metadata: { labels: null } }],
    ['add a finalizer', { metadata: { finalizers: ['example.com/keep'] } }],
    ['change the pod IP', { status: { podIP: '10.244.9.9', podIPs: null } }],
    ['change the phase', { status: { phase: 'Failed' } }],
  ])('may not %s', (_, patch) => {
    const args = ['pod/deployment-lost', '--subresource=status', '-p', JSON.stringify(patch)]
    expect(kubectl('patch', ...args).stderr).toContain('may only set the condition Ready to False')
  })

  it.each([
    'delete pod/deployment-lost',
    'label pod/deployment-lost a=b',
    'get pods',
    'get secrets',
  ])('may not %s', (command) =>
    expect(kubectl(...command.split(' ')).stderr).toContain('Forbidden'),
  )
})
