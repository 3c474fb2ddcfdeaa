// Finds the evictions that have to wait for pods that are not ready, and decides whether that wait
// can end.

import { groupBy } from '../base/group-by.js'
import { isReady } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  getControllerRef,
  isPodTerminating,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import { type Problem, problem } from '../model/problem.js'
import { type Budget, findPodBudgets, lacksReadyPods } from './budgets.js'
import { isInMaintenance } from './cordon.js'
import { getReplicaOwner } from './replicas.js'
import {
  baseStartMs,
  getDeclaredStartMs,
  getUnreadySinceMs,
  isStarting,
  preparationMs,
} from './start-time.js'
import { describePodFailure, diagnosePod, type PodFailure } from './stuck-pods.js'
import type { Workloads } from './workloads.js'

export interface BlockedEviction {
  pod: Pod
  /** Without a budget, the pod waits because it is the last ready replica of several. */
  budget: Budget | undefined
  /** How many more pods have to become ready. */
  missing: number
  /** The pods that are not ready. */
  failures: PodFailure[]
}

const maxNamedPods = 3

export const describePodFailures = (failures: readonly PodFailure[]): string => {
  const lines = failures.slice(0, maxNamedPods).map(describePodFailure)
  if (failures.length > maxNamedPods) lines.push(`and ${failures.length - maxNamedPods} more`)

  return lines.join(', ')
}

/** Which of `pods` cannot be evicted until others are ready. See `createPacedEvictor`. */
export const findBlockedEvictions = (
  workloads: Workloads,
  pods: readonly Pod[],
  stranded: ReadonlySet<string>,
): BlockedEviction[] => {
  const podsByApplication = groupBy(workloads.pods, getApplicationName)
  const diagnose = (pod: Pod): PodFailure | [] => diagnosePod(pod, workloads) ?? []

  const waitsForBudget = (pod: Pod, budget: Budget): BlockedEviction | [] => {
    if (!lacksReadyPods(budget, pod)) return []

    const { desiredHealthy = 0 } = budget.status ?? {}
    const needed = isReady(pod) ? desiredHealthy + 1 : Math.max(desiredHealthy, 1)
    const peers = workloads.pods.filter((other) => findPodBudgets(other, [budget]).length > 0)
    const failures = peers.flatMap(diagnose)

    return { pod, budget, missing: needed - (peers.length - failures.length), failures }
  }

  const waitsForReplica = (pod: Pod): BlockedEviction | [] => {
    const owner = getReplicaOwner(pod)
    if (!owner || stranded.has(getApplicationName(pod))) return []

    const replicas = podsByApplication.get(getApplicationName(pod)) ?? []
    const peers = replicas.filter((other) => getControllerRef(other)?.name === owner.name)
    const failures = peers.flatMap(diagnose)

    return { pod, budget: undefined, missing: 2 - (peers.length - failures.length), failures }
  }

  return pods
    .filter((pod) => !isPodTerminating(pod))
    .flatMap((pod) => {
      const [budget] = findPodBudgets(pod, workloads.budgets)
      return budget ? waitsForBudget(pod, budget) : waitsForReplica(pod)
    })
    .filter(({ missing, failures }) => missing > 0 && failures.length > 0)
}

/** Whether a pod has been unready for longer than its failure or its start can explain. */
export const isOverdue = (failure: PodFailure, { budget }: BlockedEviction): boolean => {
  const { pod, finalAfterMs } = failure
  if (!pod) return false
  if (isPodTerminating(pod)) {
    return Date.now() - Date.parse(String(pod.metadata.deletionTimestamp)) > baseStartMs
  }

  const unreadyMs = Date.now() - getUnreadySinceMs(pod)
  if (finalAfterMs !== undefined) return unreadyMs > finalAfterMs
  if (pod.status?.phase === 'Pending') return unreadyMs > preparationMs

  // Without a ready pod, only the spec suggests that the application will work.
  const isUnproven = budget?.status?.currentHealthy === 0 && isStarting(pod)
  return unreadyMs > getDeclaredStartMs(pod) + (isUnproven ? 0 : baseStartMs)
}

/** Whether a failure may end when one of `nodes` returns from its maintenance. */
export const awaitsNode = ({ pod }: PodFailure, nodes: Workloads['nodes']): boolean => {
  const nodeName = pod?.spec?.nodeName
  if (!nodeName) return nodes.some(isInMaintenance)

  return nodes.some((node) => node.metadata.name === nodeName && isInMaintenance(node))
}

/** Whether too few of the pods can still become ready, given the `otherNodes` of the cluster. */
export const isBlockedForGood = (
  { pod: blockedPod, budget, missing, failures }: BlockedEviction,
  otherNodes: Workloads['nodes'],
  isStuck: (failure: PodFailure) => boolean,
): boolean => {
  // The drain replaces such a pod, and its node may be why it fails.
  const movesFirst = ({ pod }: PodFailure): boolean => {
    if (!pod || isPodTerminating(pod)) return false
    if (pod.spec?.nodeName !== blockedPod.spec?.nodeName) return false

    return !budget || !lacksReadyPods(budget, pod)
  }

  const stuckCount = failures.filter(
    (failure) => isStuck(failure) && !awaitsNode(failure, otherNodes) && !movesFirst(failure),
  ).length
  return stuckCount > 0 && failures.length - stuckCount < missing
}

export const describeBlockedEviction = ({ pod, budget, failures }: BlockedEviction): string => {
  const subject = budget
    ? `the disruption budget ${budget.metadata.namespace}/${budget.metadata.name}`
    : `another replica of ${getApplicationName(pod)}`

  return `${subject} (${describePodFailures(failures)})`
}

export const toEvictionProblem = ({ pod, budget, failures }: BlockedEviction): Problem => {
  const reason = describePodFailures(failures)
  const data = { pod: podName(pod), namespace: pod.metadata.namespace ?? '', reason }
  const location = { machine: pod.spec?.nodeName ?? '' }

  return budget
    ? problem('pod-budget-not-met', { ...data, budget: budget.metadata.name }, location)
    : problem('pod-not-recreated', { ...data, application: getApplicationName(pod) }, location)
}
