import { expect, it } from 'vitest'
import { buildApiServerLease, buildApiState, toCluster } from './support/api-state.js'

it('finds control planes and etcd members by any evidence', () => {
  const state = buildApiState('cp-1 unlabelled member gpu')
  state.systemLeases.push(buildApiServerLease('unlabelled', 0))
  state.nodes[2].metadata.labels['node-role.kubernetes.io/etcd'] = 'true'
  for (const { spec } of state.nodes.slice(2))
    spec.taints.push({ key: 'dedicated', effect: 'NoExecute' })

  expect(toCluster(state).machines.map(({ roles }) => roles.join())).toEqual([
    'control-plane',
    'control-plane,worker',
    'etcd',
    'worker',
  ])
})

it.each([
  ['arn:aws:eks:eu-west-1:123:cluster/Shop', 'shop'],
  ['gke_project_europe_shop', 'gke-project-europe-shop'],
  ['../..', 'kubernetes'],
])('calls the cluster %s %s', (entry, name) => {
  expect(toCluster(buildApiState('w-1'), entry).name).toBe(name)
})
