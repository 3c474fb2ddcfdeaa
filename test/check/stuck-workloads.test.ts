import { expect, it } from 'vitest'
import { createStuckCheckFinder, selectCause } from '../../src/check/stuck-workloads.js'
import { describePodFailure } from '../../src/drain/stuck-pods.js'
import { stacked } from '../render/support/clusters.js'

const daemonSet = {
  apiVersion: 'apps/v1',
  kind: 'DaemonSet',
  metadata: { name: 'probe', annotations: { 'deprecated.daemonset.template.generation': '2' } },
  spec: { template: {} },
}
const noSandbox = { reason: 'FailedCreatePodSandBox', message: 'no address', lastTimestamp: '1' }

/** Returns what is stuck within a minute, in which the test pod of w-1 stays pending. */
const findStuck = async ({
  machines = ['w-1'],
  generation = '2',
  events = [noSandbox],
  onRead = undefined,
}) => {
  const pod = {
    metadata: {
      name: 'probe-1',
      namespace: 'test',
      labels: { 'pod-template-generation': generation },
      ownerReferences: [{ name: 'probe', controller: true }],
    },
    spec: { nodeName: 'w-1' },
    status: { phase: 'Pending' },
  }
  const lists = { pods: [pod], nodes: [], events }
  const client = {
    find: async () => daemonSet,
    list: async (path) => ({ items: lists[path.split('/').at(-1)] }),
  }

  let nowMs = 0
  const clock = { nowMs: () => nowMs }
  const find = createStuckCheckFinder(
    { cluster: stacked(), clock, api: async () => client },
    onRead,
  )
  for (; nowMs < 60_000; nowMs += 1000) {
    const [stuck] = await find([{ id: 'workload/ready', verdict: 'False', machines }])
    if (stuck) return `${stuck.checkId}: ${describePodFailure(stuck)}`
  }
  return undefined
}

it('names the pod, its node and the cause', async () => {
  expect(await findStuck({})).toBe(
    'workload/ready: pod test/probe-1 on w-1 has no sandbox: no address',
  )
})

it.each([
  ['is on a node that the check accepts', { machines: ['w-2'] }],
  ['is about to be replaced', { generation: '1' }],
  ['has got further since', { events: [{ reason: 'Pulling', lastTimestamp: '2' }, noSandbox] }],
])('ignores a pod that %s', async (_, state) => {
  expect(await findStuck(state)).toBeUndefined()
})

it.each([
  ['Warning', 'is starting: MountVolume.SetUp failed: timed out'],
  ['Normal', undefined],
])('keeps waiting for a pod whose last event has the type %s', async (type, reason) => {
  const events = [{ type, reason: 'Other', message: 'MountVolume.SetUp failed:\ntimed out' }]
  const causes = []
  const onRead = (failures) => causes.push(selectCause(failures)?.reason)

  expect(await findStuck({ events, onRead })).toBeUndefined()
  expect(new Set(causes)).toEqual(new Set([reason]))
})
