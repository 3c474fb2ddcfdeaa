import { type ChildProcess, spawn } from 'node:child_process'
import { dirname, join } from 'node:path'
import fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { unreachableTaints } from '../../src/impact/eviction.js'
import { readClusterObjects } from '../../src/impact/read.js'
import { Scenario } from '../../src/impact/scheduler/scenario.js'
import { Scheduler } from '../../src/impact/scheduler/scheduler.js'
import { Snapshot } from '../../src/impact/scheduler/snapshot.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { killChildProcess } from '../support/kill-child.js'
import { arbitraryPod, nodeNames, offering } from './support/arbitraries.js'

const groups = Array.from({ length: 100 }, (_, group) => group)
const lostNames = ['a1', 'c1']
const remainingNames = nodeNames.filter((name) => !lostNames.includes(name))

/** The first pod is on a lost node. The seed is fixed, so that a failure can be repeated. */
const generatePods = (group: number) => {
  const lostPod = arbitraryPod(group, fc.constantFrom(...lostNames))
  const otherPods = fc.array(arbitraryPod(group, fc.constantFrom(...nodeNames)), {
    minLength: 2,
    maxLength: 5,
  })
  const [pods] = fc.sample(fc.tuple(lostPod, otherPods), {
    seed: group,
    numRuns: 1,
    unbiased: true,
  })

  return pods.flat().map(({ metadata: { namespace, labels }, spec }, i) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `pod-${group}-${i}`, namespace, labels },
    spec,
  }))
}

const getPath = ({ metadata }): string =>
  `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`

describe.skipIf(!etcdBinary() || !apiServerBinary())('the simulated scheduler', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  let realScheduler: ChildProcess | undefined

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdBinary(), 1, ['--unsafe-no-fsync'])
    server = await ApiServer.start(apiServerBinary(), etcd, {
      'disable-admission-plugins': 'ServiceAccount,TaintNodesByCondition',
    })
    await vi.waitFor(() => server.client.get('/api/v1/namespaces/kube-public'), { timeout: 30_000 })
  })

  afterAll(async () => {
    if (realScheduler) await killChildProcess(realScheduler)
    await server?.stop()
    await etcd?.stop()
  })

  /** For each pod, the nodes on which its replacement fits, and the obstacles of the others. */
  const predictNodes = async (pods) => {
    const { objects } = await readClusterObjects(server.client)
    const snapshot = new Snapshot({ ...objects, volumes: [] })
    const lostNodes = lostNames.map((name) => snapshot.nodes.find(name))

    const scenario = new Scenario(snapshot, lostNodes, unreachableTaints)
    const storedPods = pods.map(({ metadata }) =>
      objects.pods.find((pod) => pod.metadata.name === metadata.name),
    )
    for (const pod of storedPods) scenario.terminate(pod)

    const scheduler = new Scheduler(scenario, 'least-allocated')
    return storedPods.map((pod) => {
      const findObstacle = scheduler.createNodeCheck(pod)
      const reasons = remainingNames.map((name) => findObstacle(snapshot.nodes.find(name))?.reason)

      return { nodes: remainingNames.filter((_, i) => !reasons[i]), reasons }
    })
  }

  /** Does what the controllers do after a failure. Without a kubelet, the old pods stay. */
  const replacePods = async (pods): Promise<void> => {
    const { client } = server
    for (const name of lostNames) {
      await client.patch(`/api/v1/nodes/${name}`, { spec: { taints: unreachableTaints } })
    }

    for (const pod of pods) {
      const labels = { ...pod.metadata.labels, replacement: 'true' }
      const metadata = { ...pod.metadata, name: `new-${pod.metadata.name}`, labels }
      await client.delete(getPath(pod))
      await client.create({ ...pod, metadata, spec: { ...pod.spec, nodeName: undefined } })
    }
  }

  /** The node of each replacement, or undefined if it is unschedulable. */
  const readDecisions = async (pods) => {
    const { items } = await server.client.list('/api/v1/pods', { labelSelector: 'replacement' })

    return pods.map(({ metadata }) => {
      const { spec, status } = items.find((pod) => pod.metadata.name === `new-${metadata.name}`)
      if (!spec.nodeName) expect(status.conditions).toMatchObject([{ reason: 'Unschedulable' }])
      return spec.nodeName
    })
  }

  it('agrees with kube-scheduler on the replacements of random pods', async () => {
    for (const node of offering(groups)) {
      await server.client.create({ apiVersion: 'v1', kind: 'Node', ...node })
    }

    const podGroups = groups.map(generatePods)
    for (const pods of podGroups) await Promise.all(pods.map((pod) => server.client.create(pod)))

    const lostPods = podGroups.map(([pod]) => pod)
    const predictions = await predictNodes(lostPods)
    await replacePods(lostPods)

    const kubeconfig = await server.kubeconfig('scheduler')
    realScheduler = spawn(
      join(dirname(apiServerBinary()), 'kube-scheduler'),
      [`--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0'],
      { stdio: 'ignore' },
    )

    const waitOptions = { timeout: 120_000, interval: 2000 }
    const decisions = await vi.waitFor(() => readDecisions(lostPods), waitOptions)

    const disagreements = groups
      .map((group) => ({ group, ...predictions[group], actual: decisions[group] }))
      .filter(({ nodes, actual }) => (actual ? !nodes.includes(actual) : nodes.length > 0))
    expect(disagreements).toEqual([])

    // The sample has enough of both outcomes, and every filter decides in it.
    expect(decisions.filter(Boolean).length).toBeGreaterThan(groups.length / 4)
    expect(decisions.filter((node) => !node).length).toBeGreaterThan(groups.length / 5)
    expect(
      [...new Set(predictions.flatMap(({ reasons }) => reasons.filter(Boolean)))].sort(),
    ).toEqual([
      'host-port',
      'insufficient-resources',
      'node-affinity',
      'node-selector',
      'pod-affinity',
      'pod-anti-affinity',
      'taint',
      'topology-spread',
    ])
  })
})
