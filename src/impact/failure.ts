// What stops working at the moment when some nodes fail, before Kubernetes reacts.

import type { Node } from '../client/kubernetes-node.js'
import { isPodTerminating, type Pod } from '../client/kubernetes-pod.js'
import type { ClusterIndex } from './cluster-index.js'
import { type Component, getComponentName, listFailedComponents } from './control-plane.js'
import type { TimeRange } from './report.js'
import type { ServiceEndpoints } from './services.js'
import type { Workload } from './workloads.js'

export interface LostPod {
  pod: Pod
  workload: Workload
  /** When its node is tainted for eviction. Undefined if that never happens. */
  taintedAfterMs: TimeRange | undefined
}

export interface Failure {
  index: ClusterIndex
  nodes: readonly Node[]
  /** Also those that are not ready, because their replacements need room too. */
  pods: readonly LostPod[]
  /** Those that lose all their ready endpoints. */
  services: readonly ServiceEndpoints[]
  components: readonly Component[]
  isDnsLost: boolean
}

export const describeFailure = (index: ClusterIndex, nodes: readonly Node[]): Failure => {
  const listPods = (node: Node): Pod[] =>
    index.snapshot.listPods(node).filter((pod) => !isPodTerminating(pod))

  const pods = nodes.flatMap(listPods)
  const lostPods = new Set(pods)
  const isLost = (pod: Pod): boolean => lostPods.has(pod)

  const mayLoseLeader = pods.some((pod) => getComponentName(pod) === 'kube-controller-manager')
  const taintTimes = index.evictions.predictTaints(nodes, mayLoseLeader)

  const describePods = (node: Node): LostPod[] =>
    listPods(node).flatMap((pod) => {
      const workload = index.workloads.get(pod)
      return workload ? { pod, workload, taintedAfterMs: taintTimes.get(node) } : []
    })

  return {
    index,
    nodes,
    pods: nodes.flatMap(describePods),
    services: index.services.listLostServices(pods),
    components: listFailedComponents(index.components, isLost),
    isDnsLost: index.dns.readyPods.length > 0 && index.dns.readyPods.every(isLost),
  }
}
