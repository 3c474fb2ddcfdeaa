// A simplified kube-scheduler. It applies the filters of the default profile, except those for
// dynamically allocated devices, the number of attached volumes, and volumes that are not bound
// yet. So a pod that fits here can still stay Pending.

import { getOrCreate } from '../../base/get-or-create.js'
import type { Node } from '../../client/kubernetes-node.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import type { Demand } from './capacity.js'
import type { NodeList } from './node-index.js'
import { combineObstacles, type Obstacle } from './obstacle.js'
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

export interface Rejection {
  /** The obstacle of the nodes that come closest. */
  obstacle: Obstacle
  /** Whether pods have moved since then that could change the result. */
  isOutdated(): boolean
}

/** Like kube-scheduler in a large cluster, `least-allocated` compares only some of the nodes. */
const comparedNodes = 8
/** With more domains than this, such as one per node, testing the nodes directly is as fast. */
const maxSearchedDomains = 32
/** An explanation is based on at most this many nodes. */
const explainedNodes = 8

export class Scheduler {
  readonly #nextPositions = new Map<NodeList, number>()
  readonly #remainingSamples = new Map<NodeList, NodeList>()
  /** The keys of the demands for which a list of nodes has no room. */
  readonly #unmetDemands = new Map<NodeList, Set<string>>()

  constructor(
    private readonly scenario: Scenario,
    private readonly strategy: Strategy,
  ) {}

  /** Finds a remaining node for the pod, with preemption only if necessary. Reserves nothing. */
  schedule(pod: Pod): Fit | Rejection {
    const profile = getPodProfile(this.scenario.snapshot, pod)
    const rules = this.#listRules(pod, profile)

    const nodeWithRoom = this.#search(profile.nodes, profile.demand, rules)
    if (nodeWithRoom) return { node: nodeWithRoom, preempts: false }

    const demand = profile.demandWithPreemption
    const canPreempt = demand.preemptsBelow > this.scenario.snapshot.lowestPriority
    const node = canPreempt ? this.#search(profile.nodes, demand, rules) : undefined

    return node ? { node, preempts: true } : this.#reject(profile, rules)
  }

  /** Returns a function that tells why the pod does not fit on a node, even with preemption. */
  createNodeCheck(pod: Pod): (node: Node) => Obstacle | undefined {
    const profile = getPodProfile(this.scenario.snapshot, pod)
    const { filters, demandWithPreemption: demand } = profile
    const rules = this.#listRules(pod, profile)

    return (node) =>
      filters.map((filter) => filter.findObstacle(node)).find(Boolean) ??
      this.scenario.getCapacity(node).findObstacle(demand) ??
      this.#findBrokenRule(node, demand, rules)?.obstacle
  }

  #listRules(pod: Pod, { example, spreads }: PodProfile): TopologyRule[] {
    const { scenario } = this

    return listAntiAffinityRules(scenario, example).concat(
      listAffinityRules(scenario, pod),
      spreads.map((spread) => createSpreadRule(scenario, pod, spread)),
    )
  }

  #reject(profile: PodProfile, rules: readonly TopologyRule[]): Rejection {
    const { scenario } = this
    const demand = profile.demandWithPreemption

    const nodeWithRoom = rules.length > 0 ? this.#searchNodes(profile.nodes, demand, []) : undefined
    const rule = nodeWithRoom && this.#findBrokenRule(nodeWithRoom, demand, rules)
    if (!rule) return { obstacle: this.#explainWithoutRules(profile), isOutdated: () => false }

    const countChanges = (): number =>
      rules.reduce((sum, { counts }) => sum + scenario.countChanges(counts.query), 0)

    const changes = countChanges()
    return { obstacle: rule.obstacle, isOutdated: () => countChanges() > changes }
  }

  #explainWithoutRules({ filters, demandWithPreemption: demand }: PodProfile): Obstacle {
    const { scenario } = this

    let nodes = scenario.snapshot.nodes.all
    for (const filter of filters) {
      const accepted = scenario.snapshot.nodes.filter(nodes, filter)
      if (this.#sampleRemaining(accepted).length === 0) {
        return combineObstacles(this.#sampleRemaining(nodes).map(filter.findObstacle))
      }

      nodes = accepted
    }

    const capacities = this.#sampleRemaining(nodes).map((node) => scenario.getCapacity(node))
    return combineObstacles(capacities.map((capacity) => capacity.findObstacle(demand)))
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

  #sampleRemaining(nodes: NodeList): NodeList {
    return getOrCreate(this.#remainingSamples, nodes, () => {
      const sample: Node[] = []
      for (const node of nodes) {
        if (!this.scenario.lostNodes.has(node)) sample.push(node)
        if (sample.length === explainedNodes) break
      }

      return sample
    })
  }
}

/** Whether preemption may change the count of a rule. */
const hasVictims = ({ counts }: TopologyRule, { preemptsBelow }: Demand): boolean =>
  counts.lowestPriority < preemptsBelow
