import { isReady, type KubernetesObject, type LiveObject } from '../client/kubernetes-object.js'
import { getControllerRef, type Pod, podName } from '../client/kubernetes-pod.js'
import type { PodDisruptionBudget } from '../client/kubernetes-policy.js'
import { matchesLabelSelector } from '../client/kubernetes-selector.js'
import { type ProblemError, problemError } from '../model/problem.js'
import type { NodeClient } from './access.js'
import { canIgnoreBudget } from './pods.js'

export type Budget = LiveObject<PodDisruptionBudget>

export const listDisruptionBudgets = async (client: NodeClient): Promise<Budget[]> =>
  (await client.list<Budget>('/apis/policy/v1/poddisruptionbudgets')).items

export const findPodBudgets = ({ metadata }: Pod, budgets: readonly Budget[]): Budget[] =>
  budgets.filter(
    ({ metadata: { namespace }, spec: { selector } }) =>
      namespace === metadata.namespace &&
      selector != null &&
      matchesLabelSelector(selector, metadata.labels ?? {}),
  )

export const selectBudgetPods = (budget: Budget, pods: readonly Pod[]): Pod[] =>
  pods.filter((pod) => findPodBudgets(pod, [budget]).length > 0)

/** Whether the budget never allows an eviction, even if all its pods are healthy. */
const neverAllowsEviction = ({ metadata, status }: Budget): boolean =>
  status?.observedGeneration === metadata.generation &&
  (status?.expectedPods ?? 0) > 0 &&
  (status?.desiredHealthy ?? 0) >= (status?.expectedPods ?? 0)

/**
 * How many ready pods a budget needs before it allows the eviction of this one (Kubernetes:
 * pkg/registry/core/pod/storage/eviction.go). Zero if more ready pods would make no difference.
 */
export const countNeededPods = (budget: Budget, pod: Pod): number => {
  const { observedGeneration, desiredHealthy = 0 } = budget.status ?? {}
  if (observedGeneration !== budget.metadata.generation) return 0
  if (canIgnoreBudget(pod) || neverAllowsEviction(budget)) return 0
  if (isReady(pod)) return desiredHealthy + 1
  if (budget.spec.unhealthyPodEvictionPolicy === 'AlwaysAllow') return 0

  return Math.max(desiredHealthy, 1)
}

const hasOwner = ({ metadata }: KubernetesObject): boolean =>
  (metadata.ownerReferences ?? []).length > 0

/**
 * Operators such as Longhorn and CloudNativePG protect a pod with a budget that allows nothing, and
 * release the pod when its node is cordoned, so such a budget does not block a drain. They are
 * recognised by owning the budget or the pod.
 */
export const isOperatorManaged = (pod: Pod, budget: Budget): boolean =>
  hasOwner(budget) ||
  (hasOwner(pod) &&
    !['apps/v1', 'batch/v1', 'v1'].includes(getControllerRef(pod)?.apiVersion ?? ''))

/**
 * Finds the reason why a pod can never be evicted: a budget that cannot be met
 * (pod-budget-never-met), or several budgets, for which Kubernetes rejects each eviction
 * (pod-with-several-budgets). Waiting does not help, so this is checked before any change.
 */
export const findEvictionBlocker = (
  pod: Pod,
  clusterBudgets: readonly Budget[],
): ProblemError | undefined => {
  const budgets = findPodBudgets(pod, clusterBudgets)
  const [budget, secondBudget] = budgets
  if (!budget || canIgnoreBudget(pod)) return undefined
  if (budgets.some((candidate) => isOperatorManaged(pod, candidate))) return undefined

  const names = { pod: podName(pod), namespace: pod.metadata.namespace ?? '' }
  if (secondBudget) {
    return problemError('pod-with-several-budgets', {
      ...names,
      budgets: budgets.map(({ metadata }) => metadata.name).join(', '),
    })
  }

  if (!neverAllowsEviction(budget)) return undefined
  if (!isReady(pod) && budget.spec.unhealthyPodEvictionPolicy === 'AlwaysAllow') return undefined

  const { minAvailable, maxUnavailable } = budget.spec
  const rule =
    minAvailable === undefined
      ? `maxUnavailable: ${maxUnavailable}`
      : `minAvailable: ${minAvailable}`

  return problemError('pod-budget-never-met', {
    ...names,
    budget: budget.metadata.name,
    rule,
    pods: budget.status?.expectedPods ?? 0,
  })
}
