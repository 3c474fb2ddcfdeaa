import { expect, it } from 'vitest'
import { explainUntestedEndpoint } from '../../../src/drill/faults/single-server.js'
import { buildApiOnlyCluster } from '../../../src/drill/kubeconfig/cluster.js'
import { findSingleServer } from '../../../src/drill/kubeconfig/endpoint.js'
import { buildApiState } from './support/api-state.js'

it.each([
  ['192.0.2.1', 'cp-2', 'the server of the kubeconfig, 192.0.2.1, leads only to cp-1'],
  ['198.51.100.1', 'cp-2', 'the server of the kubeconfig, 198.51.100.1, leads only to cp-1'],
  ['cp-1', 'cp-2', 'the server of the kubeconfig, cp-1, leads only to cp-1'],
  ['192.0.2.1', 'cp-1', undefined],
  ['192.0.2.1', 'w-1', undefined],
  ['192.0.2.100', 'cp-2', undefined],
  ['203.0.113.1', 'cp-2', undefined],
])('tells whether the server %s is tested by the loss of %s', async (host, victim, expected) => {
  const state = buildApiState('cp-1 cp-2 cp-3 w-1')
  state.nodes[0].status.addresses.push({ type: 'ExternalIP', address: '198.51.100.1' })
  for (const { status } of state.nodes) {
    status.addresses.push({ type: 'ExternalIP', address: '203.0.113.1' })
  }

  // Behind a proxy, no name is resolved.
  const kubeconfig = { clusterName: 'shop', server: { host, port: 6443 }, usesProxy: true }
  const singleServer = await findSingleServer(kubeconfig, undefined, state.nodes)
  const cluster = buildApiOnlyCluster(kubeconfig, 'v1.35.0', state, singleServer)
  const victims = cluster.machines.filter(({ name }) => name === victim)

  expect(explainUntestedEndpoint(cluster, victims)).toBe(expected)
})
