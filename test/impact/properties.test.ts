import fc from 'fast-check'
import { expect, it } from 'vitest'
import { unreachableTaints } from '../../src/impact/eviction.js'
import { predictDomainImpacts, predictImpact } from '../../src/impact/predict.js'
import { Scenario } from '../../src/impact/scheduler/scenario.js'
import { Scheduler } from '../../src/impact/scheduler/scheduler.js'
import { Snapshot } from '../../src/impact/scheduler/snapshot.js'
import { arbitraryPod, nodeNames, offering, throughJson } from './support/arbitraries.js'
import {
  awayFrom,
  cluster,
  hostname,
  near,
  node,
  pod,
  requesting,
  spreading,
  zone,
} from './support/objects.js'

const podWithPriority = fc
  .tuple(arbitraryPod(1, fc.constantFrom(...nodeNames)), fc.constantFrom(0, 0, 10))
  .map(([pod, priority]) => ({ ...pod, spec: { ...pod.spec, priority } }))

const clusters = fc
  .array(podWithPriority, { minLength: 4, maxLength: 16 })
  .map((pods) => cluster(throughJson(pods), { nodes: offering([1]) }))

const lostNodes = fc.subarray(nodeNames, { minLength: 1, maxLength: 3 })

it('finds a node exactly if a test of each node does, and otherwise explains why not', () => {
  const strategies = fc.constantFrom('first-fit', 'least-allocated')

  fc.assert(
    fc.property(clusters, lostNodes, strategies, (objects, lost, strategy) => {
      const snapshot = new Snapshot({ ...objects, volumes: [] })
      const nodes = lost.map((name) => snapshot.nodes.find(name))
      const scenario = new Scenario(snapshot, nodes, unreachableTaints)
      const scheduler = new Scheduler(scenario, strategy)
      const remainingNodes = objects.nodes.filter((node) => !nodes.includes(node))

      for (const pod of nodes.flatMap((node) => snapshot.listPods(node))) {
        scenario.terminate(pod)
        const findObstacle = scheduler.createNodeCheck(pod)
        const fitting = remainingNodes.filter((node) => !findObstacle(node))

        const fit = scheduler.schedule(pod)
        if ('node' in fit) {
          expect(fitting).toContain(fit.node)
          scenario.assign(pod, fit.node)
        } else {
          expect(fitting).toEqual([])
          expect(fit.obstacle.reason).not.toBe('no-other-node')
        }
      }
    }),
    { numRuns: 300 },
  )
})

it('predicts the same outcomes for a domain, whichever it has simulated before', () => {
  const listOutcomes = ({ workloads, degradedWorkloads }) =>
    [...workloads, ...degradedWorkloads].map(({ hint: _, ...workload }) => workload)

  fc.assert(
    fc.property(clusters, (objects) => {
      for (const impact of predictDomainImpacts(objects).domains) {
        expect(listOutcomes(impact)).toEqual(listOutcomes(predictImpact(objects, impact.nodes)))
      }
    }),
  )
})

it('reports exactly the workloads without a replica elsewhere, and changes no object', () => {
  const getName = ({ metadata }): string => `${metadata.namespace}/${metadata.labels.app}`

  fc.assert(
    fc.property(clusters, lostNodes, (objects, lost) => {
      const before = JSON.stringify(objects)
      const { workloads } = predictImpact(objects, lost)

      const surviving = objects.pods
        .filter(({ spec }) => !lost.includes(spec.nodeName))
        .map(getName)
      const expected = objects.pods.map(getName).filter((name) => !surviving.includes(name))

      expect(new Set(workloads.map(({ namespace, name }) => `${namespace}/${name}`))).toEqual(
        new Set(expected),
      )
      expect(JSON.stringify(objects)).toBe(before)
    }),
  )
})

/** How often a prediction for all domains reads the metadata of a node or a pod. */
const countReads = (nodeCount: number, request: string): number => {
  let reads = 0
  const watch = ({ metadata, ...object }) =>
    Object.defineProperty(object, 'metadata', {
      get: () => {
        reads++
        return metadata
      },
    })

  const names = Array.from({ length: nodeCount }, (_, i) => `${'abc'[i % 3]}${i}`)
  const pods = names.flatMap((name, i) => {
    const id = Math.floor(i / 3)
    const specs = {
      [`plain-${id}`]: {},
      [`pinned-${i}`]: { nodeSelector: { [hostname]: name } },
      [`follower-${i}`]: near(`pinned-${i}`, hostname),
      [`apart-${id}`]: awayFrom(`apart-${id}`, zone),
      [`spread-${id}`]: spreading(`spread-${id}`, zone),
      everywhere: spreading('everywhere', zone),
    }

    return Object.entries(specs).map(([app, spec]) =>
      watch(pod(app, name, { ...spec, ...requesting({ cpu: request }) })),
    )
  })

  predictDomainImpacts(cluster(pods, { nodes: names.map((name) => watch(node(name))) }))
  return reads
}

it.each([
  ['with room', '10m'],
  ['that is full', '333m'],
])('does ten times the work for ten times a cluster %s', (_, request) => {
  expect(countReads(450, request) / countReads(45, request)).toBeLessThan(12)
})
