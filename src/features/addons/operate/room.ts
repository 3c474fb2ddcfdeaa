import type { Node } from '../../../client/kubernetes-node.js'
import { isFinished, type Pod } from '../../../client/kubernetes-pod.js'
import { getDemand, NodeCapacity } from '../../../impact/scheduler/capacity.js'

/** Whether a new pod fits on a node without preempting one of the cluster's pods. */
export const hasRoom = (node: Node, newPod: Pod, clusterPods: readonly Pod[]): boolean => {
  const nodePods = clusterPods.filter(
    (pod) => pod.spec?.nodeName === node.metadata.name && !isFinished(pod),
  )

  return !NodeCapacity.create(node, nodePods).findObstacle(getDemand(newPod, false))
}
