// Decides how many replicas of a Deployment, such as CoreDNS, a health check can expect to be
// ready.

import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { NodeFacts, Observed, PodFacts } from '../model/observed.js'

/**
 * False for pods that have completed, were evicted or are being deleted. Their controller has
 * replaced them.
 */
export const isActivePod = ({ phase, reason }: PodFacts): boolean =>
  phase !== 'Succeeded' && phase !== 'Failed' && reason !== 'Terminating'

const isInClusterFile = (cluster: Cluster, nodeName: string): boolean =>
  cluster.machines.some(({ name }) => name === nodeName)

/** Whether a pod is down on a node that the cluster file does not manage. */
export const isStrandedPod = (cluster: Cluster, observed: Observed, pod: PodFacts): boolean => {
  if (pod.node === undefined || isInClusterFile(cluster, pod.node)) return false
  return !pod.ready || observed.nodes.some((node) => node.name === pod.node && !node.ready)
}

/** A Deployment that spreads its replicas over the nodes. */
interface SpreadDeployment {
  pods: readonly PodFacts[]
  declaredReplicas: number
  /** The machines that can run the pods, unless they are cordoned or tainted. */
  eligibleMachines: readonly MachineSpec[]
  /** The keys of the taints that the pods tolerate. */
  toleratedTaints?: readonly string[]
  /** The scheduler puts all replicas on the remaining nodes, even if only one remains. */
  mayShareNode?: boolean
}

export interface ReplicaStatus {
  /** Number of replicas that must be ready, at least one. */
  desired: number
  ready: number
  /** Nodes with a ready replica, sorted. */
  machines: string[]
  /** Whether the ready replicas are on at least two nodes, as far as that is possible. */
  isSpread: boolean
  /** Replicas that should be ready and are not. */
  unreadyPods: PodFacts[]
}

const listSchedulableNodes = (
  observed: Observed,
  { eligibleMachines, toleratedTaints = [] }: SpreadDeployment,
): string[] => {
  const rejectsPods = ({ unschedulable, fenced, taints = [] }: NodeFacts): boolean =>
    unschedulable || fenced === true || taints.some((key) => !toleratedTaints.includes(key))

  return eligibleMachines
    .map(({ name }) => name)
    .filter((name) => !observed.nodes.some((node) => node.name === name && rejectsPods(node)))
}

/**
 * Compares a Deployment's ready replicas with the number that can be expected. That number excludes
 * stranded replicas, and replicas that cannot be scheduled because the user has cordoned or tainted
 * nodes.
 */
export const getReplicaStatus = (
  cluster: Cluster,
  observed: Observed,
  deployment: SpreadDeployment,
): ReplicaStatus => {
  const { pods, declaredReplicas, eligibleMachines, mayShareNode } = deployment
  const activePods = pods.filter(isActivePod)
  const expectedPods = activePods.filter((pod) => !isStrandedPod(cluster, observed, pod))
  const strandedCount = activePods.length - expectedPods.length
  const readyPods = expectedPods.filter((pod) => pod.ready)

  const machines = [...new Set(readyPods.flatMap((pod) => pod.node ?? []))].sort()
  const schedulableNodes = listSchedulableNodes(observed, deployment)
  const usableNodeCount = new Set([...schedulableNodes, ...machines]).size

  // An unavailable node still counts in the topology spread, with zero replicas. That limits every
  // other node to one replica.
  const hasUnavailableNodes =
    schedulableNodes.length < eligibleMachines.length ||
    observed.nodes.some((node) => node.ready === false && !isInClusterFile(cluster, node.name))
  const canShareNode = mayShareNode && schedulableNodes.length > 0
  const capacity = hasUnavailableNodes && !canShareNode ? usableNodeCount : declaredReplicas
  const desired = Math.max(1, Math.min(declaredReplicas - strandedCount, capacity))

  return {
    desired,
    ready: readyPods.length,
    machines,
    isSpread: machines.length >= Math.min(2, desired, usableNodeCount),
    unreadyPods: expectedPods.filter((pod) => !pod.ready),
  }
}
