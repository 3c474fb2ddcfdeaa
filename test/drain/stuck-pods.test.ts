import { expect, it } from 'vitest'
import {
  diagnoseFailedCreate,
  diagnoseFailedReplicas,
  diagnosePod,
  trackStuckPods,
} from '../../src/drain/stuck-pods.js'

const now = new Date().toISOString()
const longAgo = '2020-01-01T00:00:00Z'

const pod = (status: object, metadata = {}, spec: object = { nodeName: 'w-1' }) => ({
  metadata: { name: 'web', namespace: 'shop', ...metadata },
  spec,
  status,
})

const waiting = (reason: string, message: string, metadata = {}) =>
  pod(
    { containerStatuses: [{ image: 'web:1', state: { waiting: { reason, message } } }] },
    metadata,
  )

const crashed = (restartCount: number, state = {}) =>
  pod({ containerStatuses: [{ restartCount, state, lastState: { terminated: { exitCode: 1 } } }] })

const unschedulable = (status = {}) =>
  pod({ conditions: [{ type: 'PodScheduled', reason: 'Unschedulable' }], ...status }, {}, {})

const other = (metadata: object) => ({ pods: [pod({}, { name: 'db', ...metadata })] })
const node = (creationTimestamp: string, fields = {}) => ({
  nodes: [{ metadata: { creationTimestamp }, ...fields }],
})
const tainted = (timeAdded: string) =>
  node(longAgo, { spec: { taints: [{ key: 'node.kubernetes.io/not-ready', timeAdded }] } })
const reported = { status: { conditions: [{ type: 'Ready', status: 'True' }] } }
const neverReported = {
  status: { conditions: [{ type: 'Ready', status: 'Unknown', reason: 'NodeStatusNeverUpdated' }] },
}

/** The second at which the failure becomes final. */
const findFinalSecond = (diagnose): number | 'never' => {
  let second = 0
  const track = trackStuckPods({ nowMs: () => second * 1000, sleep: async () => {} })

  for (; second < 300; second++) {
    if (track([diagnose(second) ?? []].flat()).length > 0) return second
  }
  return 'never'
}

it.each([
  ['without a node', 15, unschedulable(), {}],
  ['that preempts another', 'never', unschedulable({ nominatedNodeName: 'w-1' }), {}],
  ['while another terminates', 'never', unschedulable(), other({ deletionTimestamp: now })],
  ['while another never terminates', 15, unschedulable(), other({ deletionTimestamp: longAgo })],
  ['while a node starts', 'never', unschedulable(), tainted(now)],
  ['while a node is long dead', 15, unschedulable(), tainted(longAgo)],
  ['until the kubelet of a new node registers', 'never', unschedulable(), node(now)],
  ['while that kubelet is late', 'never', unschedulable(), node(now, neverReported)],
  ['with a kubelet that never registers', 15, unschedulable(), node(longAgo)],
  ['although a new node is ready', 15, unschedulable(), node(now, reported)],
  ['without an image', 15, waiting('ErrImagePull', 'web:1: not found'), {}],
  ['without a registry', 25, waiting('ErrImagePull', 'connection refused'), {}],
  ['behind a firewall', 90, waiting('ErrImagePull', 'dial tcp 10.0.0.1:443: i/o timeout'), {}],
  ['with a busy registry', 'never', waiting('ErrImagePull', '503 Service Unavailable'), {}],
  ['without its Secret', 25, waiting('CreateContainerConfigError', 'secret not found'), {}],
  ['on a slow node', 'never', waiting('CreateContainerError', 'context deadline exceeded'), {}],
  ['without a network', 25, pod({}), { sandboxError: 'no IP addresses available' }],
  ['with a slow sandbox', 'never', pod({}), { sandboxError: 'context deadline exceeded' }],
  ['that the kubelet rejects', 15, pod({ phase: 'Failed', reason: 'NodeAffinity' }), {}],
  ['that starts slowly', 'never', pod({ phase: 'Running' }), {}],
  ['that crashed only before the wait', 'never', crashed(9), {}],
])('a pod %s is stuck at second %s', (_, expected, object, surroundings) => {
  expect(findFinalSecond(() => diagnosePod(object, surroundings))).toBe(expected)
})

it('counts a crash loop across the moments in which the container runs', () => {
  const diagnose = (s: number) => diagnosePod(crashed(2 + s, s % 2 ? {} : { running: {} }))
  expect(findFinalSecond(diagnose)).toBe(25)
})

it('counts a crash loop only once a possible dependency has started', () => {
  const diagnose = (s: number) => diagnosePod(crashed(s), s < 100 ? other({}) : {})
  expect(findFinalSecond(diagnose)).toBe(125)
})

it('gives an older pod one more pull, because the image may have been pushed since', () => {
  const diagnose = (s: number) => {
    const reason = s === 40 ? 'ErrImagePull' : 'ImagePullBackOff'
    return diagnosePod(waiting(reason, 'not found', { creationTimestamp: longAgo }))
  }
  expect(findFinalSecond(diagnose)).toBe(55)
})

it('counts failed replicas only while more of them fail', () => {
  const failed = (count: number) => Array(count).fill(pod({ phase: 'Failed' }))
  expect(findFinalSecond(() => diagnoseFailedReplicas(failed(9)))).toBe('never')
  expect(findFinalSecond((s: number) => diagnoseFailedReplicas(failed(s)))).toBe(19)
})

it.each([
  ['is forbidden: exceeded quota', 15, {}],
  ['is forbidden: exceeded quota', 'never', other({ deletionTimestamp: now })],
  ['failed calling webhook', 'never', {}],
])('a controller whose pod %s is stuck at second %s', (message, expected, surroundings) => {
  expect(findFinalSecond(() => diagnoseFailedCreate(pod({}), message, surroundings))).toBe(expected)
})

it('quotes no token of a URL', () => {
  const failure = diagnosePod(waiting('ErrImagePull', 'Get "https://r/blob?token=abc": denied'))
  expect(failure?.reason).toBe('cannot pull the image web:1: Get "https://r/blob": denied')
})

it.each([
  [{ running: { startedAt: now } }, 'never'],
  [{ terminated: { reason: 'Unknown', finishedAt: now } }, 'never'],
  [{ running: { startedAt: longAgo } }, 25],
])('beside an old CNI pod in state %j, a sandbox is stuck at second %s', (state, expected) => {
  const container = { restartCount: 5, state, lastState: { terminated: { reason: 'Unknown' } } }
  const cni = pod(
    { containerStatuses: [container] },
    { name: 'cni', creationTimestamp: longAgo },
    { nodeName: 'w-1', hostNetwork: true },
  )
  const surroundings = { pods: [cni], sandboxError: 'no subnet' }

  expect(findFinalSecond(() => diagnosePod(pod({}), surroundings))).toBe(expected)
})

it('gives a container with earlier restarts more time after one new crash', () => {
  expect(findFinalSecond((s: number) => diagnosePod(crashed(s < 20 ? 9 : 10)))).toBe(60)
})
