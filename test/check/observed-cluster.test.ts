import { expect, it } from 'vitest'
import { listChecks, listNotApplicableChecks } from '../../src/check/registry.js'
import { defaultCluster } from '../../src/config/init.js'
import { type Cluster, controlPlanes } from '../../src/model/cluster.js'
import { observeBalancer } from '../../src/observe/balancer-facts.js'
import { kubeadmObserved } from '../support/kubeadm-observed.js'
import { healthyLive, healthyObserved } from './support/healthy.js'

/**
 * A healthy cluster as kubeadm leaves it: no test pods, no budget, and both replicas of CoreDNS on
 * one node.
 */
const buildFacts = (cluster: Cluster) => {
  const [observed, live] = [healthyObserved(cluster), healthyLive(cluster)]
  const pods = observed.pods.flatMap((pod) =>
    pod.namespace === 'kube-system' ? [{ ...pod, node: 'cp-1' }] : [],
  )
  const apiAddresses = controlPlanes(cluster).map(({ address }) => address)

  return {
    observed: { ...observed, pods },
    live: { ...live, apiAddresses, budgets: [], probes: [], startup: [], deletedObjects: ['all'] },
  }
}

const listFailedChecks = (cluster: Cluster, { observed, live } = buildFacts(cluster)) =>
  listChecks(cluster)
    .map((check) => check.evaluate(cluster, observed, live))
    .filter(({ verdict }) => verdict !== 'True')
    .map(({ id }) => id)

it('reports no failure for what quorate has not installed, and says what it did not check', () => {
  expect(listFailedChecks(defaultCluster())).toEqual(
    expect.arrayContaining(['workload/ready', 'dns/budget', 'dns/replicas']),
  )
  expect(listFailedChecks(kubeadmObserved())).toEqual([])
  expect(listNotApplicableChecks(defaultCluster())).toEqual([])
  expect(listNotApplicableChecks(kubeadmObserved())).toContainEqual({
    id: 'workload/ready',
    claim: 'a test pod is ready on every worker',
    verdict: 'NotApplicable',
    evidence: "it needs quorate's test pods",
  })
})

it('still reports a dead proxy and a node that is not ready', () => {
  const cluster = kubeadmObserved()
  const facts = buildFacts(cluster)
  facts.observed.balancers[0].running = false
  facts.observed.nodes[0].ready = false

  expect(listFailedChecks(cluster, facts)).toEqual([
    'balancer/running',
    'balancer/backends',
    'nodes/ready',
  ])
})

it('checks a machine without a login only through the API', () => {
  const cluster = kubeadmObserved({ noLogin: 'w-2' })
  const facts = buildFacts(cluster)
  facts.observed.machines = facts.observed.machines.filter(({ machine }) => machine !== 'w-2')
  expect(listFailedChecks(cluster, facts)).toEqual([])

  facts.observed.nodes = facts.observed.nodes.filter(({ name }) => name !== 'w-2')
  expect(listFailedChecks(cluster, facts)).toContain('nodes/ready')
})

it('reads only the backend of the API servers, by the names of their machines', async () => {
  const stdout =
    'unit active\nstat\n# pxname,svname,status,type\nmasters,master2,DOWN,2\ningress,w-1,DOWN,2\n'
  const machine = { name: 'lb-1', sh: async () => ({ stdout, stderr: '', exit: 0 }) }
  const { facts } = await observeBalancer(machine as never, kubeadmObserved(), [], {
    timeoutMs: 1000,
  })

  expect(facts.backends).toEqual([
    { backend: 'masters', server: 'cp-2', status: 'DOWN', checkStatus: '' },
  ])
})
