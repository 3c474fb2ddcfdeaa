// Which pods kube-scheduler preempts for a pod that has no room (its plugin DefaultPreemption).

import type { Node } from '../client/kubernetes-node.js'
import { getPriority, type Pod } from '../client/kubernetes-pod.js'
import type { AffinityTerms } from '../impact/scheduler/affinity-terms.js'
import { getDemand, NodeCapacity } from '../impact/scheduler/capacity.js'
import { type Budget, findPodBudgets } from './budgets.js'

export interface Preemption {
  pod: Pod
  node: Node
  victims: Pod[]
}

export interface PreemptionContext {
  listPods: (node: Node) => readonly Pod[]
  terms: AffinityTerms
  budgets: readonly Budget[]
}

const violatesBudget = (pod: Pod, budgets: readonly Budget[]): boolean =>
  findPodBudgets(pod, budgets).some(({ status }) => !status?.disruptionsAllowed)

const getStartMs = ({ status }: Pod): number =>
  status?.startTime ? Date.parse(status.startTime) : Number.MAX_SAFE_INTEGER

/** Removes all pods of a lower priority, and puts back as many as fit, the most important first. */
const selectVictims = (pod: Pod, node: Node, context: PreemptionContext): Pod[] => {
  const { listPods, terms, budgets } = context
  const demand = getDemand(pod, false)

  const avoids = (a: Pod, b: Pod): boolean =>
    terms.listAntiAffinity(a).some(({ pods }) => pods.matches(b))
  const compareImportance = (a: Pod, b: Pod): number =>
    Number(violatesBudget(b, budgets)) - Number(violatesBudget(a, budgets)) ||
    getPriority(b) - getPriority(a) ||
    getStartMs(a) - getStartMs(b)

  const isPreemptible = (other: Pod): boolean => getPriority(other) < getPriority(pod)
  const remainingPods = listPods(node).filter((other) => !isPreemptible(other))
  const victims: Pod[] = []

  for (const other of listPods(node).filter(isPreemptible).sort(compareImportance)) {
    const hasRoom = !NodeCapacity.create(node, [...remainingPods, other]).findObstacle(demand)
    const mayStay = hasRoom && !avoids(pod, other) && !avoids(other, pod)

    if (mayStay) remainingPods.push(other)
    else victims.push(other)
  }

  return victims
}

/** The scheduler compares nodes by these figures, one after another. Lower is better. */
const listCosts = ({ victims }: Preemption, budgets: readonly Budget[]): number[] => {
  const topPriority = Math.max(...victims.map(getPriority))
  const topVictims = victims.filter((victim) => getPriority(victim) === topPriority)

  return [
    victims.filter((victim) => violatesBudget(victim, budgets)).length,
    topPriority,
    victims.length,
    victims.reduce((sum, victim) => sum + getPriority(victim), 0),
    -Math.min(...topVictims.map(getStartMs)),
  ]
}

/** Chooses among the `nodes` on which the pod fits once pods of a lower priority are gone. */
export const predictPreemption = (
  pod: Pod,
  nodes: readonly Node[],
  context: PreemptionContext,
): Preemption | undefined => {
  const candidates = nodes.map((node) => {
    const preemption = { pod, node, victims: selectVictims(pod, node, context) }
    return { preemption, costs: listCosts(preemption, context.budgets) }
  })

  candidates.sort((a, b) => a.costs.map((cost, i) => cost - (b.costs[i] ?? 0)).find(Boolean) ?? 0)
  return candidates[0]?.preemption
}
