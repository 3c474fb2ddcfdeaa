import { expect, it } from 'vitest'
import { evaluateApiHealth } from '../../../src/drill/kubeconfig/health.js'
import { buildApiServerLease, buildApiState, buildLease, toCluster } from './support/api-state.js'

const etcdPod = {
  metadata: { name: 'etcd-cp-1', namespace: 'kube-system' },
  spec: { nodeName: 'cp-1' },
}

it.each([
  ['nothing has failed', () => {}, []],
  [
    'a Node is Ready, but has stopped renewing',
    ({ nodeLeases }) => nodeLeases.splice(3, 1, buildLease('w-1', 25_000)),
    ['nodes/ready'],
  ],
  ['a control plane is gone', ({ nodes }) => nodes.shift(), ['control-plane/ready', 'nodes/ready']],
  [
    'an API server cannot write',
    ({ systemLeases }) => systemLeases.push(buildApiServerLease('CP-2.example', 25_000)),
    ['control-plane/ready'],
  ],
  [
    'a removed API server has left its Lease',
    ({ systemLeases }) => systemLeases.push(buildApiServerLease('cp-9', 900_000)),
    [],
  ],
  [
    'an etcd pod is not ready',
    ({ componentPods }) => componentPods.push(etcdPod),
    ['control-plane/ready'],
  ],
  [
    'no scheduler leads',
    ({ systemLeases }) => systemLeases.push(buildLease('kube-scheduler', 60_000)),
    ['leases/scheduler'],
  ],
])('finds the failed checks if %s', (_, change, expected) => {
  const state = buildApiState('cp-1 cp-2 cp-3 w-1')
  const cluster = toCluster(state)
  change(state)

  const failures = evaluateApiHealth(cluster, state).filter(({ verdict }) => verdict !== 'True')
  expect(failures.map(({ id }) => id)).toEqual(expected)
})
