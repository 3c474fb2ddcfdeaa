import { spawnSync } from 'node:child_process'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { findBundle } from '../../../src/bundle/ready.js'
import { isReady } from '../../../src/client/kubernetes-object.js'
import { defaults } from '../../../src/config/defaults.js'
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

/** Each has a Service, and by default a ready pod of a ReplicaSet on `lost` and on `live`. */
const applications = {
  deployment: {},
  'daemon-set': { owner: 'DaemonSet' },
  'stateful-set': { owner: 'StatefulSet' },
  'no-owner': { owner: null },
  claim: { pod: { volumes: [claim] } },
  headless: { service: { clusterIP: 'None' } },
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

  beforeAll(async () => {
    service = await startLocalService(bundle.binaries, ['lost', 'live'])

    for (const [name, options] of Object.entries(applications)) {
      const { nodes = ['lost', 'live'], deleted } = options
      const spec = { ports: [{ port: 80 }], ...options.service }
      const metadata = { name, namespace }
      await service.server.client.create({ apiVersion: 'v1', kind: 'Service', metadata, spec })

      for (const node of nodes.filter((candidate) => candidate !== deleted)) {
        await createPod(`${name}-${node}`, node, options)
      }
      await createSlice(
        name,
        name,
        nodes.map((node) => [`${name}-${node}`, node]),
      )
    }

    // Users can write their own EndpointSlices.
    await createSlice('no-service', undefined, [['deployment-lost', 'lost']])
    await createSlice('odd-targets', 'last-endpoint', [
      [undefined, 'live'],
      ["x' }\nendpoint default last-endpoint IPv4 live deployment-live TCP:", 'live'],
    ])
  }, 180_000)

  afterAll(() => service?.stop())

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
