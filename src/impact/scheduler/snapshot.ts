import { getOrCreate } from '../../base/get-or-create.js'
import { groupBy } from '../../base/group-by.js'
import type { Namespace } from '../../client/kubernetes-namespace.js'
import { isNodeUnreachable, type Node } from '../../client/kubernetes-node.js'
import {
  getPriority,
  isFinished,
  isPodTerminating,
  listVolumeClaims,
  type Pod,
} from '../../client/kubernetes-pod.js'
import { AffinityTerms } from './affinity-terms.js'
import { type Demand, NodeCapacity } from './capacity.js'
import {
  createAvailabilityFilter,
  createTaintFilter,
  createVolumeFilter,
  listNodeAffinityFilters,
  type NodeFilter,
  type VolumeTopology,
} from './node-filters.js'
import { NodeIndex, type NodeList } from './node-index.js'
import { type Binding, type CountQuery, PodCounts } from './pod-counts.js'
import { PodIndex } from './pod-index.js'

/** The objects that decide where pods can be scheduled. */
export interface SchedulingObjects {
  nodes: readonly Node[]
  pods: readonly Pod[]
  volumes: readonly VolumeTopology[]
  /** Without them, affinity terms with a namespace selector rule out no node. */
  namespaces?: readonly Namespace[] | undefined
}

/** The cluster as it is, indexed for the scheduler. Any number of simulations can share it. */
export class Snapshot {
  readonly nodes: NodeIndex
  readonly pods: PodIndex
  readonly terms: AffinityTerms
  readonly lowestPriority: number

  readonly #bindings = new Map<Pod, Binding>()
  readonly #podsByNode: ReadonlyMap<Node | undefined, readonly Pod[]>
  readonly #volumesByClaim: ReadonlyMap<string, readonly VolumeTopology[]>
  readonly #capacities = new Map<Node, NodeCapacity>()
  readonly #counts = new Map<string, PodCounts>()
  readonly #nodesWithRoom = new Map<NodeList, Map<string, NodeList>>()

  constructor({ nodes, pods, volumes, namespaces }: SchedulingObjects) {
    this.nodes = new NodeIndex(nodes)

    for (const pod of pods) {
      const node = this.nodes.find(pod.spec?.nodeName)
      if (!node || isFinished(pod)) continue

      // A terminating pod is about to go, unless no kubelet can confirm that it has stopped.
      const isTerminating = isPodTerminating(pod)
      if (isTerminating && !isNodeUnreachable(node)) continue

      this.#bindings.set(pod, { pod, node, isTerminating, isOnLostNode: false })
    }

    const boundPods = [...this.#bindings.keys()]
    this.pods = new PodIndex(boundPods)
    this.terms = new AffinityTerms(this.pods, boundPods, namespaces)
    this.lowestPriority = boundPods.reduce((lowest, pod) => Math.min(lowest, getPriority(pod)), 0)

    this.#podsByNode = groupBy(boundPods, (pod) => this.getBinding(pod)?.node)
    this.#volumesByClaim = groupBy(volumes, ({ claim }) => claim)
  }

  getBinding(pod: Pod): Binding | undefined {
    return this.#bindings.get(pod)
  }

  listPods(node: Node): readonly Pod[] {
    return this.#podsByNode.get(node) ?? []
  }

  /** The pod's own requirements come first, because a user cannot fix those on the node. */
  listFilters(pod: Pod): NodeFilter[] {
    const volumes = listVolumeClaims(pod).flatMap((claim) => this.#volumesByClaim.get(claim) ?? [])

    return [
      ...volumes.map(createVolumeFilter),
      ...listNodeAffinityFilters(pod),
      createAvailabilityFilter(pod),
      createTaintFilter(pod),
    ]
  }

  getCapacity(node: Node): NodeCapacity {
    return getOrCreate(this.#capacities, node, () => NodeCapacity.create(node, this.listPods(node)))
  }

  countPods(query: CountQuery): PodCounts {
    return getOrCreate(this.#counts, query.key, () => {
      const counts = new PodCounts(query)
      for (const bucket of query.buckets) {
        for (const pod of bucket) {
          const binding = this.getBinding(pod)
          if (binding) counts.apply({ binding, difference: 1 })
        }
      }

      return counts
    })
  }

  /** Those of `nodes` that are not known to be too full, from `rememberFullNodes`. */
  omitFullNodes(nodes: NodeList, demand: Demand): NodeList {
    return this.#nodesWithRoom.get(nodes)?.get(demand.key) ?? nodes
  }

  /** Spares later simulations the search through a full cluster. No simulation frees any room. */
  rememberFullNodes(nodes: NodeList, demand: Demand): void {
    const results = getOrCreate(this.#nodesWithRoom, nodes, () => new Map())

    getOrCreate(results, demand.key, () => {
      const withRoom = nodes.filter((node) => !this.getCapacity(node).findObstacle(demand))
      return withRoom.length < nodes.length / 2 ? withRoom : nodes
    })
  }
}
