// The scheduler's filters that depend only on the pod and the node, and not on other pods.

import { cordonTaint, isCordoned, type Node, type Taint } from '../../client/kubernetes-node.js'
import { isReady } from '../../client/kubernetes-object.js'
import { type Pod, tolerates } from '../../client/kubernetes-pod.js'
import { matchesNodeSelector, type NodeSelector } from '../../client/kubernetes-selector.js'
import type { Obstacle } from './obstacle.js'

export interface NodeFilter {
  /** Filters with the same key accept the same nodes. */
  key: string
  /** Set if the filter accepts exactly the nodes that match. */
  selector?: NodeSelector
  findObstacle(node: Node): Obstacle | undefined
}

/** A PersistentVolumeClaim whose volume can be used only on some nodes. */
export interface VolumeTopology {
  /** namespace/name */
  claim: string
  nodes: NodeSelector
}

const createSelectorFilter = (selector: NodeSelector, obstacle: Obstacle): NodeFilter => ({
  key: JSON.stringify(selector),
  selector,
  findObstacle: (node) => (matchesNodeSelector(selector, node) ? undefined : obstacle),
})

export const createVolumeFilter = ({ claim, nodes }: VolumeTopology): NodeFilter =>
  createSelectorFilter(nodes, {
    reason: 'volume-node-affinity',
    message: `no access to the volume of claim ${claim}`,
  })

/** The filters for a pod's nodeSelector and its required node affinity. */
export const listNodeAffinityFilters = ({ spec }: Pod): NodeFilter[] => {
  const filters: NodeFilter[] = []

  const matchExpressions = Object.entries(spec?.nodeSelector ?? {}).map(([key, value]) => ({
    key,
    operator: 'In' as const,
    values: [value],
  }))
  if (matchExpressions.length > 0) {
    const message = 'not selected by its nodeSelector'
    const selector = { nodeSelectorTerms: [{ matchExpressions }] }
    filters.push(createSelectorFilter(selector, { reason: 'node-selector', message }))
  }

  const affinity = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution
  if (affinity) {
    const message = 'not selected by its node affinity'
    filters.push(createSelectorFilter(affinity, { reason: 'node-affinity', message }))
  }

  return filters
}

export const findUntoleratedTaint = (pod: Pod, taints: readonly Taint[] = []): Taint | undefined =>
  taints.find((taint) => taint.effect !== 'PreferNoSchedule' && !tolerates(pod, taint))

export const createTaintFilter = (pod: Pod): NodeFilter => ({
  key: `taints ${JSON.stringify(pod.spec?.tolerations ?? [])}`,
  findObstacle: (node) => {
    const taint = findUntoleratedTaint(pod, node.spec?.taints)
    return taint && { reason: 'taint', message: `taint ${taint.key}` }
  },
})

/** The scheduler itself ignores readiness, but a pod does not start on a node that is not Ready. */
export const createAvailabilityFilter = (pod: Pod): NodeFilter => {
  const toleratesCordon = tolerates(pod, cordonTaint)

  return {
    key: `available ${toleratesCordon}`,
    findObstacle: (node) => {
      if (!isReady(node)) return { reason: 'node-not-ready', message: 'not Ready' }
      if (toleratesCordon || !isCordoned(node)) return undefined

      return { reason: 'node-cordoned', message: 'cordoned' }
    },
  }
}
