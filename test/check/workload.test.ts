import { expect, it } from 'vitest'
import { workloadChecks } from '../../src/check/workload.js'
import { toNodeFacts } from '../../src/observe/objects.js'
import { isProbePod } from '../../src/observe/probes.js'
import { clusterWithBackups as cluster, healthyLive, healthyObserved } from './support/healthy.js'

/** The verdicts if these workers have a taint and no probe pod. */
const getVerdicts = (workers, key, effect) => {
  const observed = healthyObserved(cluster)
  const live = healthyLive(cluster)

  const buildTaintedNode = (name) =>
    toNodeFacts({
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name },
      spec: { taints: [{ key, effect }] },
    })

  observed.nodes = observed.nodes.map((node) =>
    workers.includes(node.name) ? buildTaintedNode(node.name) : node,
  )
  observed.pods = observed.pods.filter((pod) => !(isProbePod(pod) && workers.includes(pod.node)))
  live.probes = live.probes.filter(({ node }) => !workers.includes(node))

  return workloadChecks.map((check) => check.evaluate(cluster, observed, live).verdict)
}

it('expects no probe pod on a worker from which a user evicts all other pods', () => {
  expect(getVerdicts(['w-2'], 'dedicated', 'NoExecute')).toEqual(['True', 'True', 'True', 'True'])
})

it.each([
  [['w-2'], 'dedicated', 'NoSchedule'],
  [['w-2'], 'node.kubernetes.io/unreachable', 'NoExecute'],
  [['w-2'], 'quorate.dev/away', 'NoExecute'],
])('reports the missing probe pod on %s with the taint %s:%s', (workers, key, effect) => {
  expect(getVerdicts(workers, key, effect)[0]).toBe('False')
})
