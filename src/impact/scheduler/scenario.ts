import { getOrCreate } from '../../base/get-or-create.js'
import type { Node, Taint } from '../../client/kubernetes-node.js'
import { getPriority, type Pod } from '../../client/kubernetes-pod.js'
import type { NodeCapacity } from './capacity.js'
import type { NodeList } from './node-index.js'
import { type Binding, type BindingChange, type CountQuery, PodCounts } from './pod-counts.js'
import type { Bucket } from './pod-index.js'
import type { Snapshot } from './snapshot.js'

interface FollowedCounts {
  counts: PodCounts
  /** For each bucket of the query, how many of its changes the counts include. */
  positions: number[]
}

/**
 * A snapshot in which some nodes accept no more pods, and pods move to the others. It stores only
 * the differences, so its cost follows the pods on the lost nodes and not the size of the cluster.
 */
export class Scenario {
  readonly lostNodes: ReadonlySet<Node>
  /** Pods that a drain evicts, and that have not been tried on other nodes yet. */
  readonly undecidedPods = new Set<Pod>()
  /** Pods that a drain evicts, and that fit. The real scheduler may choose another node. */
  readonly movedPods = new Set<Pod>()

  readonly #lostBindings = new Map<Pod, Binding>()
  readonly #addedBindings = new Map<Node, Binding[]>()
  readonly #capacities = new Map<Node, NodeCapacity>()
  readonly #changes = new Map<Bucket, BindingChange[]>()
  readonly #counts = new Map<string, FollowedCounts>()
  readonly #lostDomains = new Map<NodeList, Map<string, ReadonlySet<string>>>()

  /** `taints` are those that the lost nodes get. Their pods stay until they are removed. */
  constructor(
    readonly snapshot: Snapshot,
    lostNodes: readonly Node[],
    readonly taints: readonly Taint[],
  ) {
    this.lostNodes = new Set(lostNodes)

    for (const pod of [...this.lostNodes].flatMap((node) => snapshot.listPods(node))) {
      const binding = snapshot.getBinding(pod)
      if (!binding) continue

      this.#record({ binding, difference: -1 })
      this.#bindToLostNode({ ...binding, isOnLostNode: true })
    }
  }

  /** Deletes a pod of a lost node whose kubelet cannot confirm that, so the object stays. */
  terminate(pod: Pod): void {
    const binding = this.#lostBindings.get(pod)
    if (!binding) return

    this.remove(pod)
    this.#bindToLostNode({ ...binding, isTerminating: true })
  }

  /** Removes a pod of a lost node for good. */
  remove(pod: Pod): void {
    const binding = this.#lostBindings.get(pod)
    if (!binding) return

    this.#lostBindings.delete(pod)
    this.#record({ binding, difference: -1 })
  }

  /** Adds a copy of the pod to a remaining node. */
  assign(pod: Pod, node: Node): void {
    const binding = { pod, node, isTerminating: false, isOnLostNode: false }
    getOrCreate(this.#addedBindings, node, () => []).push(binding)
    getOrCreate(this.#capacities, node, () => this.snapshot.getCapacity(node).clone()).add(pod)
    this.#record({ binding, difference: 1 })
  }

  getCapacity(node: Node): NodeCapacity {
    return this.#capacities.get(node) ?? this.snapshot.getCapacity(node)
  }

  /** The result is valid until the next change. */
  countPods(query: CountQuery): PodCounts {
    const { counts, positions } = getOrCreate(this.#counts, query.key, () => ({
      counts: new PodCounts(query, this.snapshot.countPods(query)),
      positions: [],
    }))

    for (const [index, bucket] of counts.query.buckets.entries()) {
      const changes = this.#changes.get(bucket) ?? []
      for (const change of changes.slice(positions[index])) counts.apply(change)
      positions[index] = changes.length
    }

    return counts
  }

  /** Grows with every change that can affect the query. */
  countChanges({ buckets }: CountQuery): number {
    return buckets.reduce((sum, bucket) => sum + (this.#changes.get(bucket)?.length ?? 0), 0)
  }

  /** How many of the counted pods on a remaining node have a lower priority than this. */
  countVictims({ query }: PodCounts, node: Node, priority: number): number {
    const existing = this.snapshot
      .listPods(node)
      .flatMap((pod) => this.snapshot.getBinding(pod) ?? [])

    return [...existing, ...(this.#addedBindings.get(node) ?? [])].filter(
      (binding) => getPriority(binding.pod) < priority && query.includes(binding),
    ).length
  }

  /** The values of a label for which all of `nodes` are lost. */
  listLostDomains(nodes: NodeList, label: string): ReadonlySet<string> {
    const results = getOrCreate(this.#lostDomains, nodes, () => new Map())

    return getOrCreate(results, label, () => {
      const nodesByDomain = this.snapshot.nodes.group(nodes, label)
      const isLost = (domain: string): boolean =>
        nodesByDomain.get(domain)?.every((node) => this.lostNodes.has(node)) === true

      const domains = [...this.lostNodes].flatMap(({ metadata }) => metadata.labels?.[label] ?? [])
      return new Set([...new Set(domains)].filter(isLost))
    })
  }

  #bindToLostNode(binding: Binding): void {
    this.#lostBindings.set(binding.pod, binding)
    this.#record({ binding, difference: 1 })
  }

  #record(change: BindingChange): void {
    const { pods, terms } = this.snapshot
    const { pod } = change.binding
    const append = (bucket: Bucket): void => {
      getOrCreate(this.#changes, bucket, () => []).push(change)
    }

    for (const bucket of pods.listBuckets(pod)) append(bucket)
    for (const { owners } of terms.listAntiAffinity(pod)) append(owners)
  }
}
