import { expect, it } from 'vitest'
import { clusterObjects } from '../../src/render/addons.js'
import { declareObjects } from '../../src/steps/cluster-objects.js'
import { stacked } from '../render/clusters.js'

const cluster = stacked()
const nodeCount = 3

const findObject = (kind, name) =>
  clusterObjects(cluster).find((object) => object.kind === kind && object.metadata.name === name)

/**
 * Applies the objects to a cluster in which kube-proxy has `status(ms)` since it was applied.
 * Returns when CoreDNS was applied. `coredns` is merged into the live Deployment, whose pods are
 * of an earlier version.
 */
const applyObjects = async (
  status,
  { down = 0, coredns = {}, written = [], desired = cluster } = {},
) => {
  let now = 0
  const appliedAtMs = {}
  const clock = {
    nowMs: () => now,
    sleep: async (ms) => {
      now += ms
    },
  }

  const daemonSet = findObject('DaemonSet', 'kube-proxy')
  const objectsByPath = {
    'deployments/coredns': () => ({
      ...findObject('Deployment', 'coredns'),
      spec: {},
      status: { readyReplicas: 2 },
      ...coredns,
    }),
    'daemonsets/kube-proxy': () => ({
      ...daemonSet,
      metadata: { ...daemonSet.metadata, generation: 2 },
      status: {
        observedGeneration: 2,
        desiredNumberScheduled: nodeCount,
        ...status(now - (appliedAtMs.DaemonSet ?? Number.NaN)),
      },
    }),
  }

  const client = {
    getObjectPath: async ({ kind, metadata }) => `/${kind.toLowerCase()}s/${metadata.name}`,
    find: async (path) => objectsByPath[path.split('/').slice(-2).join('/')]?.(),
    list: async () => ({
      items: Array.from({ length: nodeCount }, (_, i) => ({
        metadata: { name: `w-${i}` },
        status: { conditions: [{ type: 'Ready', status: i < down ? 'Unknown' : 'True' }] },
      })),
    }),
    apply: async (object) => {
      if (['coredns', 'kube-proxy'].includes(object.metadata.name)) appliedAtMs[object.kind] = now
      return object
    },
  }

  const error = await declareObjects
    .run({ cluster: desired, adopted: { objects: written }, clock, api: async () => client }, '')
    .catch((thrown) => thrown)
  return { ms: appliedAtMs.Deployment, code: error?.problem?.code ?? error }
}

const stuckRollout = () => ({
  updatedNumberScheduled: 1,
  numberReady: nodeCount - 1,
  numberUnavailable: 1,
})

it('replaces CoreDNS after kube-proxy runs again on every node, however long all of them take', async () => {
  const slowRollout = (ms) => ({
    updatedNumberScheduled: Math.min(nodeCount, 1 + Math.floor(ms / 100_000)),
    numberReady: ms < 300_000 ? 2 : nodeCount,
  })

  expect(await applyObjects(slowRollout)).toEqual({ ms: 300_000, code: undefined })
})

it('leaves CoreDNS as it is while a ready node has no kube-proxy', async () => {
  expect(await applyObjects(stuckRollout)).toEqual({ ms: undefined, code: 'Q4172' })
})

it('waits also if the pods of CoreDNS only lose a setting', async () => {
  const before = findObject('Deployment', 'coredns')
  const change = {
    coredns: { spec: before.spec },
    written: [before],
    desired: { ...cluster, balancer: 'node-local' },
  }

  expect(await applyObjects(stuckRollout, change)).toEqual({ ms: undefined, code: 'Q4172' })
})

it('continues if the rollout waits for a node that is down', async () => {
  expect(await applyObjects(stuckRollout, { down: 1 })).toEqual({ ms: 120_000, code: undefined })
})

it.each([
  ['does not serve', { status: {} }],
  ['keeps its pods', { spec: findObject('Deployment', 'coredns').spec }],
])('does not wait if CoreDNS %s', async (_, coredns) => {
  expect(await applyObjects(stuckRollout, { coredns })).toEqual({ ms: 0, code: undefined })
})
