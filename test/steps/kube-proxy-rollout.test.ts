import { expect, it } from 'vitest'
import { clusterObjects } from '../../src/render/addons.js'
import { declareObjects } from '../../src/steps/cluster-objects.js'
import { stacked } from '../render/clusters.js'

const cluster = stacked()
const nodes = 3

const live = (kind, name) =>
  clusterObjects(cluster).find((object) => object.kind === kind && object.metadata.name === name)

/**
 * Applies the objects to a cluster in which kube-proxy has `status(ms)` since it was declared.
 * Returns when CoreDNS was declared. `coredns` is merged into the live Deployment, whose pods are
 * of an earlier version.
 */
const declared = async (
  status,
  { down = 0, coredns = {}, written = [], desired = cluster } = {},
) => {
  let now = 0
  const times = {}
  const clock = {
    nowMs: () => now,
    sleep: async (ms) => {
      now += ms
    },
  }

  const daemonSet = live('DaemonSet', 'kube-proxy')
  const found = {
    'deployments/coredns': () => ({
      ...live('Deployment', 'coredns'),
      spec: {},
      status: { readyReplicas: 2 },
      ...coredns,
    }),
    'daemonsets/kube-proxy': () => ({
      ...daemonSet,
      metadata: { ...daemonSet.metadata, generation: 2 },
      status: {
        observedGeneration: 2,
        desiredNumberScheduled: nodes,
        ...status(now - (times.DaemonSet ?? Number.NaN)),
      },
    }),
  }

  const client = {
    getObjectPath: async ({ kind, metadata }) => `/${kind.toLowerCase()}s/${metadata.name}`,
    find: async (path) => found[path.split('/').slice(-2).join('/')]?.(),
    list: async () => ({
      items: Array.from({ length: nodes }, (_, i) => ({
        metadata: { name: `w-${i}` },
        status: { conditions: [{ type: 'Ready', status: i < down ? 'Unknown' : 'True' }] },
      })),
    }),
    apply: async (object) => {
      if (['coredns', 'kube-proxy'].includes(object.metadata.name)) times[object.kind] = now
      return object
    },
  }

  const error = await declareObjects
    .run({ cluster: desired, adopted: { objects: written }, clock, api: async () => client }, '')
    .catch((thrown) => thrown)
  return { ms: times.Deployment, code: error?.problem?.code ?? error }
}

const stuck = () => ({ updatedNumberScheduled: 1, numberReady: nodes - 1, numberUnavailable: 1 })

it('replaces CoreDNS after kube-proxy runs again on every node, however long all of them take', async () => {
  const slowly = (ms) => ({
    updatedNumberScheduled: Math.min(nodes, 1 + Math.floor(ms / 100_000)),
    numberReady: ms < 300_000 ? 2 : nodes,
  })

  expect(await declared(slowly)).toEqual({ ms: 300_000, code: undefined })
})

it('leaves CoreDNS as it is while a ready node has no kube-proxy', async () => {
  expect(await declared(stuck)).toEqual({ ms: undefined, code: 'Q4172' })
})

it('waits also if the pods of CoreDNS only lose a setting', async () => {
  const before = live('Deployment', 'coredns')
  const change = {
    coredns: { spec: before.spec },
    written: [before],
    desired: { ...cluster, balancer: 'node-local' },
  }

  expect(await declared(stuck, change)).toEqual({ ms: undefined, code: 'Q4172' })
})

it('goes on if the rollout waits for a node that is down', async () => {
  expect(await declared(stuck, { down: 1 })).toEqual({ ms: 120_000, code: undefined })
})

it.each([
  ['does not serve', { status: {} }],
  ['keeps its pods', { spec: live('Deployment', 'coredns').spec }],
])('does not wait if CoreDNS %s', async (_, coredns) => {
  expect(await declared(stuck, { coredns })).toEqual({ ms: 0, code: undefined })
})
