import { expect, it } from 'vitest'
import { identifyHost } from '../../../../src/discover/identity.js'
import { describeCluster } from '../../../../src/features/takeover/adopt/cluster-file.js'
import { staleNode } from '../../../support/lab/leftovers.js'
import { kubeadmCluster } from './support/kubeadm-cluster.js'

const listHints = (discovery): string => {
  const options = { name: 'shop', directories: { plain: '/files', secret: '/secret' } }
  return describeCluster(discovery, options)
    .obstacles.map(({ next }) => next)
    .join('\n')
}

it('says how to rename a manifest that has another name', () => {
  const { discovery } = kubeadmCluster()
  discovery.hosts[0].files.find(({ path }) => path.endsWith('/kube-scheduler.yaml')).path += '.new'

  expect(listHints(discovery)).toMatch(/mv \S+ \S+scheduler.yaml.new \S+scheduler.yaml;/)
})

it('says how to delete the Node of a machine that is gone', () => {
  const { discovery } = kubeadmCluster()
  discovery.api.nodes.push(staleNode)
  discovery.unreached = [{ name: 'w-old', address: '10.99.0.39', roles: ['worker'], reason: '' }]

  expect(listHints(discovery)).toContain('kubectl delete node w-old')
})

it('does not name a machine after its stale Node', () => {
  const { discovery, node } = kubeadmCluster()
  const worker = discovery.hosts[1]
  worker.live.hostname = 'w-old'
  node('w-1').status = { ...staleNode.status, conditions: [{ type: 'Ready', status: 'True' }] }
  discovery.api.nodes.unshift(staleNode)

  expect(identifyHost(worker, discovery, []).name).toBe('w-1')
})
