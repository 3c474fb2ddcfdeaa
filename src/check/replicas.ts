import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { NodeFacts, Observed, PodFacts } from '../model/observed.js'

/**
 * False for pods that have completed, were evicted or are being deleted. Their controller has
 * replaced them.
 */
export const isActive = ({ phase, reason }: PodFacts): boolean =>
  phase !== 'Succeeded' && phase !== 'Failed' && reason !== 'Terminating'

/** Whether a pod is lost on a node for which the cluster file is not responsible. */
export const isStranded = (cluster: Cluster, observed: Observed, pod: PodFacts): boolean =>
  pod.node !== undefined &&
  !cluster.machines.some(({ name }) => name === pod.node) &&
  (!pod.ready || observed.nodes.some((node) => node.name === pod.node && !node.ready))

/** The pods of a Deployment with one replica on each node. */
interface Deployed {
  pods: readonly PodFacts[]
  declared: number
  /** The machines on which they can run, unless these are cordoned or tainted. */
  places: readonly MachineSpec[]
  /** Keys of taints. */
  tolerated?: readonly string[]
  /** The scheduler puts all replicas on the nodes that are left, even if that is a single one. */
  mayShareNode?: boolean
}

export interface Replicas {
  /** Number of replicas that must be ready, at least one. */
  desired: number
  ready: number
  /** Nodes with a ready replica, sorted. */
  machines: string[]
  /** Whether those are as many as possible, up to two. */
  isSpread: boolean
  /** Replicas that should be ready and are not. */
  late: PodFacts[]
}

/**
 * Expects no replica that has no place because the owner has cordoned or tainted nodes, and none
 * that is stranded.
 */
export const replicasOf = (
  cluster: Cluster,
  observed: Observed,
  { pods, declared, places, tolerated = [], mayShareNode }: Deployed,
): Replicas => {
  const active = pods.filter(isActive)
  const counted = active.filter((pod) => !isStranded(cluster, observed, pod))
  const ready = counted.filter((pod) => pod.ready)
  const machines = [...new Set(ready.flatMap((pod) => pod.node ?? []))].sort()
  const isClosed = ({ unschedulable, fenced, taints = [] }: NodeFacts): boolean =>
    unschedulable || fenced === true || taints.some((key) => !tolerated.includes(key))

  const open = places.filter(
    ({ name }) => !observed.nodes.some((node) => node.name === name && isClosed(node)),
  )
  const usable = new Set([...open.map(({ name }) => name), ...machines]).size
  const isLost = (node: NodeFacts): boolean =>
    node.ready === false && !cluster.machines.some(({ name }) => name === node.name)

  // The scheduler counts a node without a replica in the spread, so then each other node gets only
  // one.
  const hasClosedNodes = open.length < places.length || observed.nodes.some(isLost)
  const room = hasClosedNodes && !(mayShareNode && open.length > 0) ? usable : declared
  const desired = Math.max(1, Math.min(declared - (active.length - counted.length), room))
  const late = counted.filter((pod) => !pod.ready)

  return {
    desired,
    ready: ready.length,
    machines,
    isSpread: machines.length >= Math.min(2, desired, usable),
    late,
  }
}
