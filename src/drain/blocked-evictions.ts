// Explains an eviction that has to wait for other pods, and decides whether that wait can end.

import type { Node } from '../client/kubernetes-node.js'
import {
  getApplicationName,
  isPodTerminating,
  isServing,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import { type Problem, problem } from '../model/problem.js'
import { type Budget, countNeededPods, findPodBudgets } from './budgets.js'
import { countDesiredPods, type Replicas } from './controllers.js'
import { isInMaintenance } from './cordon.js'
import {
  type EvictionWait,
  findEvictionWait,
  type Unreplaced,
  type WaitCause,
} from './eviction-rules.js'
import { type DrainKind, returnsToService } from './intent.js'
import { isOverdue } from './overdue.js'
import { getNodeName } from './pods.js'
import { changedTemplate } from './revisions.js'
import { describePodFailure, type PodFailure } from './stuck-pods.js'

export interface BlockedEviction {
  pod: Pod
  cause: WaitCause
  budget: Budget | undefined
  /** How many of the existing pods have to become ready. */
  missing: number
  /** The pods that are not ready. */
  failures: PodFailure[]
}

/** The application of a pod, and its surroundings. */
export interface EvictionContext {
  replicas: Replicas
  unreplaced: Unreplaced
  /** The user has accepted that the application loses too many pods. */
  isExempt: boolean
  budgets: readonly Budget[]
  listBudgetPods: (budget: Budget) => readonly Pod[]
  diagnose: (pod: Pod) => PodFailure | undefined
}

const maxNamedPods = 3

export const describePodFailures = (failures: readonly PodFailure[]): string => {
  const lines = failures.slice(0, maxNamedPods).map(describePodFailure)
  if (failures.length > maxNamedPods) lines.push(`and ${failures.length - maxNamedPods} more`)

  return lines.join(', ')
}

const findBudgetWait = (
  pod: Pod,
  budget: Budget,
  peers: readonly Pod[],
): EvictionWait | undefined => {
  const missing = countNeededPods(budget, pod) - peers.filter(isServing).length
  const candidates = peers.filter((peer) => !isServing(peer))

  return missing > 0 ? { cause: 'budget', missing, candidates } : undefined
}

/** Undefined if neither its budget nor `findEvictionWait` keeps the pod from being evicted. */
export const findBlockedEviction = (
  pod: Pod,
  { replicas, unreplaced, isExempt, budgets, listBudgetPods, diagnose }: EvictionContext,
): BlockedEviction | undefined => {
  const [budget] = findPodBudgets(pod, budgets)
  const wait =
    (budget && findBudgetWait(pod, budget, listBudgetPods(budget))) ??
    (isExempt ? undefined : findEvictionWait(pod, replicas, unreplaced, budget !== undefined))
  if (!wait) return undefined

  // Nothing speaks against a pod that does not exist yet, or that only waits for minReadySeconds.
  const failures = wait.candidates.flatMap((candidate) => diagnose(candidate) ?? [])
  const uncreated = Math.max(0, countDesiredPods(replicas) - replicas.pods.length)
  const hopeful =
    wait.candidates.length - failures.length + (wait.cause === 'revision' ? 0 : uncreated)

  return {
    pod,
    cause: wait.cause,
    budget: wait.cause === 'budget' ? budget : undefined,
    missing: wait.missing - hopeful,
    failures,
  }
}

export const isOverdueFor = (failure: PodFailure, { budget }: BlockedEviction): boolean =>
  isOverdue(failure, budget?.status?.currentHealthy === 0)

/** Whether a failure may end when one of `nodes` returns from its maintenance. */
export const awaitsNode = ({ pod }: PodFailure, nodes: readonly Node[]): boolean => {
  if (!pod) return false

  const nodeName = pod.spec?.nodeName
  return nodes.some(
    (node) => (!nodeName || node.metadata.name === nodeName) && isInMaintenance(node),
  )
}

/** Whether the same drain replaces the failing pod first. Its node may be why it fails. */
export const movesFirst = ({ pod }: PodFailure, eviction: BlockedEviction): boolean => {
  if (!pod || isPodTerminating(pod)) return false
  if (getNodeName(pod) !== getNodeName(eviction.pod) || eviction.cause === 'revision') return false

  const { budget } = eviction
  return !budget || countNeededPods(budget, pod) <= (budget.status?.currentHealthy ?? 0)
}

/** Whether too few of the pods can still become ready, given the `otherNodes` of the cluster. */
export const isBlockedForGood = (
  eviction: BlockedEviction,
  otherNodes: readonly Node[],
  isStuck: (failure: PodFailure) => boolean,
): boolean => {
  const { cause, missing, failures } = eviction
  if (cause === 'rollout') return false
  if (cause === 'revision' && failures.length === 0) return missing > 0

  const stuckCount = failures.filter(
    (failure) =>
      isStuck(failure) && !awaitsNode(failure, otherNodes) && !movesFirst(failure, eviction),
  ).length
  return stuckCount > 0 && failures.length - stuckCount < missing
}

/** Completes "waiting for". */
export const describeWait = (pod: Pod, cause: WaitCause): string => {
  const application = getApplicationName(pod)
  const isRollout = cause === 'rollout' || cause === 'revision'

  return isRollout ? `the rollout of ${application}` : `another replica of ${application}`
}

export const describeBlockedEviction = (eviction: BlockedEviction): string => {
  const { pod, cause, budget, failures } = eviction
  const subject = budget
    ? `the disruption budget ${budget.metadata.namespace}/${budget.metadata.name}`
    : describeWait(pod, cause)

  return failures.length > 0 ? `${subject} (${describePodFailures(failures)})` : subject
}

/** An application of which only the leader is ready looks like this, and so does a broken one. */
const mayHaveStandbys = ({ cause, failures }: BlockedEviction): boolean =>
  cause === 'last-replica' &&
  failures.some(({ kind, pod }) => kind === 'starting' && pod?.status?.phase === 'Running')

/** With accepted losses, whether the pod waits on its node instead of being evicted. */
export const staysIfAccepted = (eviction: BlockedEviction, kind: DrainKind): boolean =>
  returnsToService(kind) && !mayHaveStandbys(eviction)

const describeRecreationCause = ({ cause, failures }: BlockedEviction): string => {
  const reasons = describePodFailures(failures)
  if (cause === 'order') return `it creates its pods in order, and ${reasons}`
  if (cause !== 'revision') return reasons

  return reasons ? `${changedTemplate} (${reasons})` : changedTemplate
}

export const toEvictionProblem = (eviction: BlockedEviction, kind: DrainKind): Problem => {
  const { pod, cause, budget, failures } = eviction
  const reason = describePodFailures(failures)
  const data = { pod: podName(pod), namespace: pod.metadata.namespace ?? '', reason }
  const location = { machine: getNodeName(pod) }
  if (budget) {
    return problem('pod-budget-not-met', { ...data, budget: budget.metadata.name }, location)
  }

  const application = getApplicationName(pod)
  const hasStandbys = mayHaveStandbys(eviction)
  if (cause !== 'majority' && !hasStandbys) {
    const details = { application, reason: describeRecreationCause(eviction) }
    return problem('pod-not-recreated', { ...data, ...details }, location)
  }

  const details = {
    application,
    outcome: hasStandbys ? 'no ready pod, unless the others are standbys' : 'no ready majority',
    consequence: staysIfAccepted(eviction, kind) ? 'stays on its node' : 'is evicted',
  }
  return problem('too-few-ready-replicas', { ...data, ...details }, location)
}
