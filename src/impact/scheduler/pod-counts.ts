// Counts pods in each topology domain, for pod affinity and topology spread. The counts of the
// cluster as it is are computed once, and each simulation adds only its own changes.

import type { Node } from '../../client/kubernetes-node.js'
import { getPriority, type Pod } from '../../client/kubernetes-pod.js'
import type { Bucket } from './pod-index.js'

/** A pod on a node. */
export interface Binding {
  pod: Pod
  node: Node
  isTerminating: boolean
  isOnLostNode: boolean
}

export interface BindingChange {
  binding: Binding
  difference: 1 | -1
}

export interface CountQuery {
  /** Queries with the same key count the same bindings in the same domains. */
  key: string
  topologyKey: string
  buckets: readonly Bucket[]
  includes(binding: Binding): boolean
}

export class PodCounts {
  readonly #byDomain = new Map<string, number>()
  #lowestPriority: number

  constructor(
    readonly query: CountQuery,
    private readonly base?: PodCounts,
  ) {
    this.#lowestPriority = base?.lowestPriority ?? Number.POSITIVE_INFINITY
  }

  /** No counted pod has a lower priority. */
  get lowestPriority(): number {
    return this.#lowestPriority
  }

  apply({ binding, difference }: BindingChange): void {
    const domain = binding.node.metadata.labels?.[this.query.topologyKey]
    if (domain === undefined || !this.query.includes(binding)) return

    this.#byDomain.set(domain, (this.#byDomain.get(domain) ?? 0) + difference)
    this.#lowestPriority = Math.min(this.#lowestPriority, getPriority(binding.pod))
  }

  get(domain: string): number {
    return (this.base?.get(domain) ?? 0) + (this.#byDomain.get(domain) ?? 0)
  }

  /** The domains with at least one pod. */
  *listDomains(): Generator<string> {
    for (const domain of this.base?.listDomains() ?? []) {
      if (!this.#byDomain.has(domain)) yield domain
    }

    for (const domain of this.#byDomain.keys()) {
      if (this.get(domain) > 0) yield domain
    }
  }
}
