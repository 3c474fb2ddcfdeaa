// Predicts what a drain would cost: an application's last replica, a local volume, or a pod without
// a controller. An application is the owner of a pod, such as a Deployment. `leaving` names the
// nodes that are drained, `staying` those that the cluster will have.

import {
  cordonTaint,
  hasRegistered,
  isNodeUnreachable,
  type Node,
} from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  isLongRunning,
  isPodTerminating,
  isStandalone,
  listVolumeClaims,
  type Pod,
  podName,
  tolerates,
} from '../client/kubernetes-pod.js'
import { compareLargestFirst } from '../client/kubernetes-pod-requests.js'
import { matchesNodeSelector } from '../client/kubernetes-selector.js'
import { getAffinityTerms } from '../impact/scheduler/affinity-terms.js'
import type { Loss } from '../model/plan.js'
import { problem } from '../model/problem.js'
import type { ApiAccess } from './access.js'
import { Placement } from './placement.js'
import { isMovable } from './pods.js'
import { readCachedWorkloads, type Workloads } from './workloads.js'

/** Why a node is drained. After a reboot or a kubelet upgrade, it accepts pods again. */
export type DrainKind = 'drain' | 'reboot' | 'upgrade' | 'remove'

type SchedulingState = Omit<Workloads, 'budgets'>

/** An application that has no ready replica on the remaining nodes, and fits on none of them. */
export interface StrandedApplication {
  application: string
  /** Its pods on the nodes that leave, the ready ones first. */
  pods: [Pod, ...Pod[]]
  reason: string
}

const consequences: Readonly<Record<DrainKind, { replica: string; pod: string }>> = {
  drain: { replica: 'stops until a node fits', pod: 'is deleted' },
  remove: { replica: 'stops until a node fits', pod: 'is deleted' },
  reboot: {
    replica: 'stops until the machine is back',
    pod: 'stops, and Kubernetes deletes it if the machine is away for long',
  },
  upgrade: {
    replica: 'stays there, and the new kubelet may restart it',
    pod: 'stays there, and the new kubelet may stop it',
  },
}

const getNodeName = ({ spec }: Pod): string => spec?.nodeName ?? ''

const followsOtherPods = (pod: Pod): boolean => getAffinityTerms(pod).length > 0

/**
 * Sorts ready pods first, and then the largest. Pods with a pod affinity come after the others,
 * because they fit only if the pods that they follow do.
 */
const comparePods = (a: Pod, b: Pod): number =>
  Number(isReady(b)) - Number(isReady(a)) ||
  Number(followsOtherPods(a)) - Number(followsOtherPods(b)) ||
  compareLargestFirst(a, b)

/**
 * Groups the pods on leaving nodes by application. Omits applications with a ready replica on a
 * remaining node.
 */
const groupLastReplicas = (
  state: SchedulingState,
  leaving: readonly string[],
): Map<string, StrandedApplication['pods']> => {
  const pods = state.pods.filter(
    (pod) => isMovable(pod) && !isPodTerminating(pod) && !isStandalone(pod),
  )
  const movingPods = pods.filter((pod) => leaving.includes(getNodeName(pod))).sort(comparePods)

  const podsByApplication = new Map<string, StrandedApplication['pods']>()
  for (const pod of movingPods) {
    const replicas = podsByApplication.get(getApplicationName(pod))
    if (replicas) replicas.push(pod)
    else podsByApplication.set(getApplicationName(pod), [pod])
  }

  const servingNodes = new Set(
    state.nodes
      .filter((node) => isReady(node) && !leaving.includes(node.metadata.name))
      .map(({ metadata }) => metadata.name),
  )
  for (const pod of pods) {
    if (servingNodes.has(getNodeName(pod)) && isReady(pod)) {
      podsByApplication.delete(getApplicationName(pod))
    }
  }

  return podsByApplication
}

/** A pod of an application whose ready replicas all move, and the nodes that it may move to. */
export interface MovingReplica {
  pod: Pod
  nodes: Node[]
}

export const listMovingReplicas = (
  state: SchedulingState,
  leaving: readonly string[],
  podsToEvict: readonly Pod[],
): MovingReplica[] => {
  const placement = new Placement(state, leaving)
  const moves = (pod: Pod): boolean =>
    isReady(pod) && isLongRunning(pod) && podsToEvict.includes(pod)

  return [...groupLastReplicas(state, leaving).values()]
    .flatMap((pods) => pods.find(moves) ?? [])
    .map((pod) => ({ pod, nodes: placement.listNodes(pod) }))
}

/**
 * Finds the applications that cannot run without the `leaving` nodes. Applications compete for the
 * capacity of the other nodes. The largest pods are placed first, which leaves the fewest
 * unschedulable.
 */
export const findStrandedApplications = (
  state: SchedulingState,
  leaving: readonly string[],
  staying: readonly string[] = [],
): StrandedApplication[] => {
  const { nodes, volumes } = state

  // Nothing is known about a node that has yet to join, so any pod without a local volume is
  // assumed to fit there.
  const hasJoiningNode = staying.some(
    (name) => !nodes.some((node) => node.metadata.name === name && hasRegistered(node)),
  )
  const hasLocalVolume = (pod: Pod): boolean =>
    volumes.some(({ claim, isLocal }) => isLocal && listVolumeClaims(pod).includes(claim))
  const fitsJoiningNode = (pod: Pod): boolean => hasJoiningNode && !hasLocalVolume(pod)

  const placement = new Placement(state, leaving)
  const stranded: StrandedApplication[] = []
  for (const [application, pods] of groupLastReplicas(state, leaving)) {
    if (pods.some((pod) => placement.place(pod) || fitsJoiningNode(pod))) continue

    const [firstPod] = pods
    const cordonNote = tolerates(firstPod, cordonTaint)
      ? `; it tolerates the taint ${cordonTaint.key}, so it would return to ${getNodeName(firstPod)}`
      : ''
    stranded.push({ application, pods, reason: placement.explain(firstPod) + cordonNote })
  }

  return stranded
}

/**
 * Finds the local volumes that only leaving nodes have. A replacement host reuses the node name,
 * but does not have the disk.
 */
const findVolumeLosses = (
  { nodes, pods, volumes }: SchedulingState,
  leaving: readonly string[],
): Loss[] => {
  const losses: Loss[] = []
  for (const volume of volumes.filter(({ isLocal }) => isLocal)) {
    const nodeNames = nodes
      .filter((node) => matchesNodeSelector(volume.nodes, node))
      .map(({ metadata }) => metadata.name)
    const [node] = nodeNames
    if (node === undefined || !nodeNames.every((name) => leaving.includes(name))) continue

    const pod = pods.find((candidate) => listVolumeClaims(candidate).includes(volume.claim))
    const application = pod ? getApplicationName(pod) : `PersistentVolumeClaim ${volume.claim}`
    const [namespace = '', claim = ''] = volume.claim.split('/')
    const data = { application, node, namespace, claim, ...(pod ? { pod: podName(pod) } : {}) }

    losses.push({
      loses: 'volume',
      application,
      problem: problem('volume-leaves-with-node', data, { machine: node }),
    })
  }

  return losses
}

const buildReplicaLoss = (stranded: StrandedApplication, node: string, kind: DrainKind): Loss => {
  const { application } = stranded
  const data = { application, node, why: stranded.reason, consequence: consequences[kind].replica }

  return {
    loses: 'replica',
    application,
    problem: problem('last-replica-without-place', data, { machine: node }),
  }
}

const buildStandalonePodLoss = (pod: Pod, kind: DrainKind): Loss => {
  const data = {
    pods: podName(pod),
    namespace: pod.metadata.namespace ?? '',
    pod: pod.metadata.name,
    consequence: consequences[kind].pod,
  }

  return {
    loses: 'pod',
    application: getApplicationName(pod),
    problem: problem('pods-without-controller', data, { machine: getNodeName(pod) }),
  }
}

/**
 * Predicts what applications lose if the `leaving` nodes are drained at the same time. `staying`
 * may name nodes that join before that. The machine of each problem is the node with the pod or the
 * volume. A replica is not a loss if it does not serve now, or if the scheduler might find a node
 * for it.
 */
export const predictLosses = (
  state: SchedulingState,
  leaving: readonly string[],
  kind: DrainKind,
  staying: readonly string[] = [],
): Loss[] => {
  const reachableLeavingNodes = state.nodes
    .filter((node) => !isNodeUnreachable(node) && leaving.includes(node.metadata.name))
    .map(({ metadata }) => metadata.name)
  const isAffected = (pod: Pod): boolean => reachableLeavingNodes.includes(getNodeName(pod))

  const volumeLosses = kind === 'remove' ? findVolumeLosses(state, leaving) : []

  const replicaLosses: Loss[] = []
  for (const stranded of findStrandedApplications(state, leaving, staying)) {
    const servingPod = stranded.pods.find((pod) => isReady(pod) && isAffected(pod))
    if (!servingPod) continue

    const isReported = volumeLosses.some((loss) => loss.application === stranded.application)
    if (!isReported) replicaLosses.push(buildReplicaLoss(stranded, getNodeName(servingPod), kind))
  }

  const podLosses = state.pods
    .filter(
      (pod) => isAffected(pod) && isMovable(pod) && isStandalone(pod) && !isPodTerminating(pod),
    )
    .map((pod) => buildStandalonePodLoss(pod, kind))

  return [...volumeLosses, ...replicaLosses, ...podLosses]
}

/** Runs `predictLosses` on the current state of the cluster. Changes nothing. */
export const predictCurrentLosses = async (
  access: ApiAccess,
  leaving: readonly string[],
  kind: DrainKind,
  staying: readonly string[] = [],
): Promise<Loss[]> => predictLosses(await readCachedWorkloads(access), leaving, kind, staying)
