import { expect, it } from 'vitest'
import { listMissingReplicas } from '../../src/drill/missing-replicas.js'

const pod = (name: string, fields = {}) => ({
  name,
  workload: name.split('-')[0],
  owner: { kind: 'Deployment' },
  isReady: true,
  containerIds: name,
  node: 'w-1',
  ...fields,
})

const snapshot = (replicas, node = { bootId: 'first' }) => ({
  replicas: [pod('web-1', { node: 'w-2' }), pod('broken-1', { isReady: false }), ...replicas],
  nodes: new Map(node ? [['w-1', node]] : []),
})

const before = snapshot([pod('web-2')])
const rebooted = { bootId: 'second' }
const unready = { isReady: false }
const gone = ['web has 1 of its 2 ready replicas: pod web-2 is gone']

it.each([
  ['is not ready', [pod('web-2', unready)], undefined, ['pod web-2 is not ready']],
  ['has its status from before the reboot', [pod('web-2')], rebooted, ['pod web-2 is not ready']],
  ['has restarted', [pod('web-2', { containerIds: 'new' })], rebooted, []],
  ['has a ready replacement', [pod('web-2', unready), pod('web-3')], undefined, []],
  ['has an unready replacement', [pod('web-3', unready)], undefined, ['pod web-3 is not ready']],
  ['has no replacement', [], undefined, gone],
])('knows what to wait for if a replica %s', async (_, pods, node, missing) => {
  expect(await listMissingReplicas(before, snapshot(pods, node), async () => 2)).toEqual(missing)
})

it.each([
  ['was scaled down', 1, rebooted, []],
  ['was scaled up', 5, rebooted, gone],
  ['is unknown, and the node has rebooted', undefined, rebooted, gone],
  [
    'is unknown, and the node was not ready',
    undefined,
    { bootId: 'first', readyChangedAt: 'now' },
    gone,
  ],
  ['is unknown, and the node is gone', undefined, null, gone],
  ['is unknown, and the node had no fault', undefined, undefined, []],
])('judges a pod that is gone if the number of replicas %s', async (_, wanted, node, missing) => {
  expect(await listMissingReplicas(before, snapshot([], node), async () => wanted)).toEqual(missing)
})

it('expects no pod of a DaemonSet on a node that was removed', async () => {
  const withAgent = snapshot([pod('agent-1', { owner: { kind: 'DaemonSet' } })])
  expect(await listMissingReplicas(withAgent, snapshot([], null), async () => undefined)).toEqual(
    [],
  )
})

it('waits for a pod that its owner keeps, but does not count', async () => {
  const now = snapshot([pod('web-2', unready)])
  expect(await listMissingReplicas(before, now, async () => 1)).toEqual(['pod web-2 is not ready'])
})
