// The scheduler's filter InterPodAffinity. Unlike topology spread, it counts terminating pods.

import type { Pod } from '../../client/kubernetes-pod.js'
import type { Scenario } from './scenario.js'
import type { TopologyRule } from './topology-rule.js'

/** Only a pod that matches all terms counts, and it has to be in the domain of each. */
export const listAffinityRules = (scenario: Scenario, pod: Pod): TopologyRule[] => {
  const terms = scenario.snapshot.terms.listAffinity(pod)
  if (terms.length === 0) return []

  const matchesAll = (other: Pod): boolean => terms.every(({ pods }) => pods.matches(other))

  // The pod can follow another one that a drain moves, wherever the scheduler puts that.
  const movingPods = [...scenario.undecidedPods, ...scenario.movedPods]
  if (movingPods.some((other) => other !== pod && matchesAll(other))) return []

  const termsKey = terms.map(({ pods }) => pods.key).join(' ')
  const termCounts = terms.map(({ topologyKey, pods }) =>
    scenario.countPods({
      key: `affinity ${topologyKey} ${termsKey}`,
      topologyKey,
      buckets: pods.buckets,
      includes: (binding) => matchesAll(binding.pod),
    }),
  )

  // The first of a group of pods that attract each other may start anywhere.
  const isFirst = matchesAll(pod) && termCounts.every((counts) => counts.listDomains().next().done)

  return termCounts.map((counts) => ({
    obstacle: { reason: 'pod-affinity', message: 'pod affinity' },
    counts,
    admits: (domain) => domain !== undefined && (isFirst || counts.get(domain) > 0),
    needsPods: !isFirst,
  }))
}

/** Anti-affinity applies in both directions: the new pod's terms, and those of existing pods. */
export const listAntiAffinityRules = (scenario: Scenario, pod: Pod): TopologyRule[] => {
  const { terms } = scenario.snapshot

  const avoidedPods = terms.listAntiAffinity(pod).map((term) => term.selectedPodsQuery)
  const avoidingPods = terms.listAntiAffinityAgainst(pod).map((term) => term.ownersQuery)

  return [...avoidedPods, ...avoidingPods]
    .map((query) => scenario.countPods(query))
    .map((counts) => ({
      obstacle: { reason: 'pod-anti-affinity', message: 'pod anti-affinity' },
      counts,
      admits: (domain, victims) => domain === undefined || counts.get(domain) <= victims,
    }))
}
