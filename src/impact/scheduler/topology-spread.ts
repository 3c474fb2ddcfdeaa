// The scheduler's filter PodTopologySpread. By default it ignores taints, so a lost or cordoned
// node remains a domain, and an empty one: terminating pods do not count.

import type { Pod } from '../../client/kubernetes-pod.js'
import type { TopologySpreadConstraint } from '../../client/kubernetes-pod-spec.js'
import type { LabelSelector } from '../../client/kubernetes-selector.js'
import { isEmptySelector } from './affinity-terms.js'
import {
  createTaintFilter,
  findUntoleratedTaint,
  listNodeAffinityFilters,
  type NodeFilter,
} from './node-filters.js'
import type { NodeList } from './node-index.js'
import type { CountQuery, PodCounts } from './pod-counts.js'
import type { PodQuery } from './pod-index.js'
import type { Scenario } from './scenario.js'
import type { Snapshot } from './snapshot.js'
import type { TopologyRule } from './topology-rule.js'

/** What a constraint of a pod means in a snapshot. */
export interface ResolvedSpread {
  constraint: TopologySpreadConstraint
  pods: PodQuery
  selectsItself: boolean
  /** The nodes that form the domains. */
  nodes: NodeList
  countQuery: CountQuery
}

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

const resolve = (
  snapshot: Snapshot,
  pod: Pod,
  constraint: TopologySpreadConstraint,
  filters: readonly NodeFilter[],
): ResolvedSpread => {
  const { topologyKey } = constraint

  // The scheduler counts no pods for a selector that is missing or empty.
  const selector = getSelector(pod, constraint) ?? {}
  const namespaces = isEmptySelector(selector) ? [] : [pod.metadata.namespace ?? '']
  const pods = snapshot.pods.select(selector, namespaces)

  const countQuery: CountQuery = {
    key: ['spread', topologyKey, pods.key, ...filters.map(({ key }) => key)].join(),
    topologyKey,
    buckets: pods.buckets,
    includes: (binding) =>
      !binding.isTerminating &&
      pods.matches(binding.pod) &&
      filters.every((filter) => filter.findObstacle(binding.node) === undefined),
  }

  const nodes = snapshot.nodes.filterAll(filters)
  return { constraint, pods, selectsItself: pods.matches(pod), nodes, countQuery }
}

export const resolveSpreadConstraints = (snapshot: Snapshot, pod: Pod): ResolvedSpread[] => {
  const constraints = (pod.spec?.topologySpreadConstraints ?? []).filter(
    ({ whenUnsatisfiable }) => whenUnsatisfiable === 'DoNotSchedule',
  )

  return constraints.map((constraint) =>
    resolve(snapshot, pod, constraint, listDomainFilters(pod, constraint, constraints)),
  )
}

const withoutLostNodes = (query: CountQuery): CountQuery => ({
  ...query,
  key: `${query.key} on remaining nodes`,
  includes: (binding) => !binding.isOnLostNode && query.includes(binding),
})

/** The fewest pods in any domain (Kubernetes: global minimum). */
const getMinimum = (
  scenario: Scenario,
  counts: PodCounts,
  { nodes, constraint: { topologyKey, minDomains = 1 } }: ResolvedSpread,
  omitsLostNodes: boolean,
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

export const createSpreadRule = (
  scenario: Scenario,
  pod: Pod,
  spread: ResolvedSpread,
): TopologyRule => {
  const { constraint, pods, selectsItself, countQuery } = spread
  const { topologyKey, maxSkew, nodeTaintsPolicy } = constraint

  const omitsLostNodes =
    nodeTaintsPolicy === 'Honor' && findUntoleratedTaint(pod, scenario.taints) !== undefined
  const counts = scenario.countPods(omitsLostNodes ? withoutLostNodes(countQuery) : countQuery)

  // A drain evicts one pod after another. Each of the others may raise the minimum by one, on its
  // old node or on a new one.
  const undecided = [...scenario.undecidedPods].filter(
    (other) => other !== pod && pods.matches(other),
  )
  const minimum = getMinimum(scenario, counts, spread, omitsLostNodes) + undecided.length

  const limit = minimum + maxSkew - Number(selectsItself)
  return {
    obstacle: { reason: 'topology-spread', message: `topology spread over ${topologyKey}` },
    counts,
    admits: (domain, victims) => domain !== undefined && counts.get(domain) - victims <= limit,
  }
}
