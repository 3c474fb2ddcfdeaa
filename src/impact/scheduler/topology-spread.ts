// The scheduler's filter PodTopologySpread. By default it ignores taints, so a lost or cordoned
// node remains a domain, and an empty one: terminating pods do not count.

import type { Pod, TopologySpreadConstraint } from '../../client/kubernetes-pod.js'
import type { LabelSelector } from '../../client/kubernetes-selector.js'
import { isEmptySelector } from './affinity-terms.js'
import {
  createTaintFilter,
  findUntoleratedTaint,
  listNodeAffinityFilters,
  type NodeFilter,
} from './node-filters.js'
import type { NodeList } from './node-index.js'
import type { PodCounts } from './pod-counts.js'
import type { Scenario } from './scenario.js'
import type { TopologyRule } from './topology-rule.js'

const createLabelFilter = ({ topologyKey }: TopologySpreadConstraint): NodeFilter => ({
  key: `has ${topologyKey}`,
  findObstacle: ({ metadata }) =>
    metadata.labels?.[topologyKey] === undefined
      ? { reason: 'topology-spread', message: `no label ${topologyKey}` }
      : undefined,
})

/** The filters for the nodes that form the domains. These need the keys of all constraints. */
const listDomainFilters = (
  pod: Pod,
  { nodeAffinityPolicy, nodeTaintsPolicy }: TopologySpreadConstraint,
  constraints: readonly TopologySpreadConstraint[],
): NodeFilter[] => [
  ...constraints.map(createLabelFilter),
  ...(nodeAffinityPolicy === 'Ignore' ? [] : listNodeAffinityFilters(pod)),
  ...(nodeTaintsPolicy === 'Honor' ? [createTaintFilter(pod)] : []),
]

const getSelector = (
  { metadata: { labels = {} } }: Pod,
  { labelSelector, matchLabelKeys = [] }: TopologySpreadConstraint,
): LabelSelector | undefined => {
  if (!labelSelector) return undefined

  const ownLabels = matchLabelKeys.flatMap((key) => {
    const value = labels[key]
    return value === undefined ? [] : { key, operator: 'In' as const, values: [value] }
  })

  const matchExpressions = [...(labelSelector.matchExpressions ?? []), ...ownLabels]
  return { ...labelSelector, matchExpressions }
}

/** The fewest pods in any domain (Kubernetes: global minimum). */
const getMinimum = (
  scenario: Scenario,
  counts: PodCounts,
  { nodes, omitsLostNodes }: { nodes: NodeList; omitsLostNodes: boolean },
  { topologyKey, minDomains = 1 }: TopologySpreadConstraint,
): number => {
  const domains = scenario.snapshot.nodes.group(nodes, topologyKey)
  const omitted = omitsLostNodes ? scenario.listLostDomains(nodes, topologyKey) : new Set<string>()
  if (domains.size - omitted.size < minDomains) return 0

  let minimum = Number.POSITIVE_INFINITY
  for (const domain of domains.keys()) {
    if (domain === undefined || omitted.has(domain)) continue

    minimum = Math.min(minimum, counts.get(domain))
    if (minimum === 0) break
  }

  return minimum
}

const createRule = (
  scenario: Scenario,
  pod: Pod,
  constraint: TopologySpreadConstraint,
  filters: readonly NodeFilter[],
): TopologyRule => {
  const { snapshot } = scenario
  const { topologyKey, maxSkew, nodeTaintsPolicy } = constraint

  // The scheduler counts no pods for a selector that is missing or empty.
  const selector = getSelector(pod, constraint) ?? {}
  const namespaces = isEmptySelector(selector) ? [] : [pod.metadata.namespace ?? '']
  const query = snapshot.pods.select(selector, namespaces)

  const nodes = filters.reduce(
    (accepted, filter) => snapshot.nodes.filter(accepted, filter),
    snapshot.nodes.all,
  )
  const omitsLostNodes =
    nodeTaintsPolicy === 'Honor' && findUntoleratedTaint(pod, scenario.taints) !== undefined

  const counts = scenario.countPods({
    key: [
      'spread',
      topologyKey,
      query.key,
      omitsLostNodes,
      ...filters.map(({ key }) => key),
    ].join(),
    topologyKey,
    buckets: query.buckets,
    includes: (binding) =>
      !binding.isTerminating &&
      !(binding.isOnLostNode && omitsLostNodes) &&
      query.matches(binding.pod) &&
      filters.every((filter) => filter.findObstacle(binding.node) === undefined),
  })

  // A drain evicts one pod after another. Each of the others may raise the minimum by one, on its
  // old node or on a new one.
  const undecided = [...scenario.undecidedPods].filter((other) => other !== pod)
  const minimum =
    getMinimum(scenario, counts, { nodes, omitsLostNodes }, constraint) +
    undecided.filter(query.matches).length

  const limit = minimum + maxSkew - Number(query.matches(pod))
  return {
    obstacle: { reason: 'topology-spread', message: `topology spread over ${topologyKey}` },
    counts,
    admits: (domain, victims) => domain !== undefined && counts.get(domain) - victims <= limit,
  }
}

export const listSpreadRules = (scenario: Scenario, pod: Pod): TopologyRule[] => {
  const constraints = (pod.spec?.topologySpreadConstraints ?? []).filter(
    ({ whenUnsatisfiable }) => whenUnsatisfiable === 'DoNotSchedule',
  )

  return constraints.map((constraint) =>
    createRule(scenario, pod, constraint, listDomainFilters(pod, constraint, constraints)),
  )
}
