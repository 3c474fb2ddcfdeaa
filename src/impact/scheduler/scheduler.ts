// A simplified kube-scheduler. It applies the filters of the default profile, except those for
// dynamically allocated devices, the number of attached volumes, and volumes that are not bound
// yet. So a pod that fits here can still stay Pending.

import { getOrCreate } from '../../base/get-or-create.js'
import type { Node } from '../../client/kubernetes-node.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import type { Demand } from './capacity.js'
import type { NodeList } from './node-index.js'
import type { Obstacle } from './obstacle.js'
import { listAffinityRules, listAntiAffinityRules } from './pod-affinity.js'
import { getPodProfile, type PodProfile } from './pod-profile.js'
import type { Scenario } from './scenario.js'
import type { TopologyRule } from './topology-rule.js'
import { createSpreadRule } from './topology-spread.js'

/**
 * `first-fit` packs the nodes, which leaves the fewest pods without room. `least-allocated` spreads
 * the pods, as kube-scheduler does.
 */
export type Strategy = 'first-fit' | 'least-allocated'

export interface Fit {
  node: Node
  /** Whether pods of a lower priority have to make room. */
  preempts: boolean
}

/** Like kube-scheduler in a large cluster, `least-allocated` compares only some of the nodes. */
const comparedNodes = 8
/** With more domains than this, such as one per node, testing the nodes directly is as fast. */
const maxSearchedDomains = 32
/** An explanation is based on at most this many nodes. */
const explainedNodes = 32

export class Scheduler {
  readonly #nextPositions = new Map<NodeList, number>()
  /** The keys of the demands for which a list of nodes has no room. */
  readonly #unmetDemands = new Map<NodeList, Set<string>>()

  constructor(
    private readonly scenario: Scenario,
    private readonly strategy: Strategy,
  ) {}

  /** Finds a remaining node for the pod, with preemption only if necessary. Reserves nothing. */
  findFit(pod: Pod): Fit | undefined {
    const { nodes, demand, demandWithPreemption, rules } = this.#getRequirements(pod)
    const nodeWithRoom = this.#search(nodes, demand, rules)
    if (nodeWithRoom) return { node: nodeWithRoom, preempts: false }
    if (demandWithPreemption.preemptsBelow <= this.scenario.snapshot.lowestPriority)
      return undefined

    const node = this.#search(nodes, demandWithPreemption, rules)
    return node && { node, preempts: true }
  }

  /** Returns a function that tells why the pod does not fit on a node, even with preemption. */
  createNodeCheck(pod: Pod): (node: Node) => Obstacle | undefined {
    const { filters, demandWithPreemption: demand, rules } = this.#getRequirements(pod)

    return (node) =>
      filters.map((filter) => filter.findObstacle(node)).find(Boolean) ??
      this.scenario.getCapacity(node).findObstacle(demand) ??
      this.#findBrokenRule(node, demand, rules)?.obstacle
  }

  /** For a pod that fits nowhere, the obstacle of the nodes that come closest. */
  explain(pod: Pod): Obstacle {
    const { scenario } = this
    const { filters, demandWithPreemption: demand, rules } = this.#getRequirements(pod)

    let nodes = scenario.snapshot.nodes.all
    for (const filter of filters) {
      const accepted = scenario.snapshot.nodes.filter(nodes, filter)
      const isAnyLeft = accepted.some((node) => !scenario.lostNodes.has(node))
      if (!isAnyLeft) return this.#summarize(nodes, filter.findObstacle)

      nodes = accepted
    }

    const nodeWithRoom = this.#searchNodes(nodes, demand, [])
    const rule = nodeWithRoom && this.#findBrokenRule(nodeWithRoom, demand, rules)
    if (rule) return rule.obstacle

    return this.#summarize(nodes, (node) => scenario.getCapacity(node).findObstacle(demand))
  }

  #getRequirements(pod: Pod): PodProfile & { rules: TopologyRule[] } {
    const { scenario } = this
    const profile = getPodProfile(scenario.snapshot, pod)
    const rules = [
      ...listAntiAffinityRules(scenario, profile.example),
      ...listAffinityRules(scenario, pod),
      ...profile.spreads.map((spread) => createSpreadRule(scenario, pod, spread)),
    ]

    return { ...profile, rules }
  }

  #search(nodes: NodeList, demand: Demand, rules: readonly TopologyRule[]): Node | undefined {
    for (const candidates of this.#listAdmittedDomains(nodes, demand, rules)) {
      const node = this.#searchNodes(candidates, demand, rules)
      if (node) return node
    }

    return undefined
  }

  /** Divides the nodes by the topology of one rule, and skips the domains that it rules out. */
  *#listAdmittedDomains(
    nodes: NodeList,
    demand: Demand,
    rules: readonly TopologyRule[],
  ): Generator<NodeList> {
    const getDomains = ({ counts }: TopologyRule) =>
      this.scenario.snapshot.nodes.group(nodes, counts.query.topologyKey)

    const attraction = rules.find(({ needsPods }) => needsPods)
    if (attraction) {
      const nodesByDomain = getDomains(attraction)
      for (const domain of attraction.counts.listDomains()) yield nodesByDomain.get(domain) ?? []
      return
    }

    const coarseRules = rules.filter(
      (rule) => !hasVictims(rule, demand) && getDomains(rule).size <= maxSearchedDomains,
    )
    const [first] = coarseRules
    if (!first) {
      yield nodes
      return
    }

    const nodesByDomain = getDomains(first)
    const domainRules = coarseRules.filter((rule) => getDomains(rule) === nodesByDomain)
    for (const [domain, domainNodes] of nodesByDomain) {
      if (domainRules.every((rule) => rule.admits(domain, 0))) yield domainNodes
    }
  }

  #searchNodes(nodes: NodeList, demand: Demand, rules: readonly TopologyRule[]): Node | undefined {
    const { scenario } = this
    if (this.#unmetDemands.get(nodes)?.has(demand.key)) return undefined

    const candidates = scenario.snapshot.omitFullNodes(nodes, demand)
    const start = this.#nextPositions.get(candidates) ?? 0
    const fitting: Node[] = []
    let hasRoom = false
    let end = start + candidates.length

    for (let position = start; position < end; position++) {
      const node = candidates[position % candidates.length]
      if (!node || scenario.lostNodes.has(node)) continue
      if (scenario.getCapacity(node).findObstacle(demand)) continue

      hasRoom = true
      if (this.#findBrokenRule(node, demand, rules)) continue
      if (this.strategy === 'first-fit') return node

      fitting.push(node)
      end = Math.min(end, position + comparedNodes)
    }

    if (!hasRoom) {
      getOrCreate(this.#unmetDemands, nodes, () => new Set()).add(demand.key)
      scenario.snapshot.rememberFullNodes(nodes, demand)
    }
    if (fitting.length === 0) return undefined

    this.#nextPositions.set(candidates, end % candidates.length)
    const scores = fitting.map((node) => scenario.getCapacity(node).score)
    return fitting[scores.indexOf(Math.max(...scores))]
  }

  #findBrokenRule(
    node: Node,
    demand: Demand,
    rules: readonly TopologyRule[],
  ): TopologyRule | undefined {
    return rules.find((rule) => {
      const domain = node.metadata.labels?.[rule.counts.query.topologyKey]
      if (rule.admits(domain, 0)) return false
      if (!hasVictims(rule, demand)) return true

      const victims = this.scenario.countVictims(rule.counts, node, demand.preemptsBelow)
      return !rule.admits(domain, victims)
    })
  }

  /** Combines the obstacles of the remaining nodes. The first one gives the reason. */
  #summarize(nodes: NodeList, findObstacle: (node: Node) => Obstacle | undefined): Obstacle {
    const obstacles: Obstacle[] = []
    for (const node of nodes) {
      const obstacle = this.scenario.lostNodes.has(node) ? undefined : findObstacle(node)
      if (obstacle) obstacles.push(obstacle)
      if (obstacles.length === explainedNodes) break
    }

    const [first] = obstacles
    if (!first) return { reason: 'no-other-node', message: 'the cluster has no other node' }

    const messages = new Set(obstacles.map(({ message }) => message))
    return { reason: first.reason, message: [...messages].join(', ') }
  }
}

/** Whether preemption may change the count of a rule. */
const hasVictims = ({ counts }: TopologyRule, { preemptsBelow }: Demand): boolean =>
  counts.lowestPriority < preemptsBelow
