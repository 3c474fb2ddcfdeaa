// Resolves the required pod affinity and anti-affinity terms of pods to queries.

import { getOrCreate } from '../../base/get-or-create.js'
import type { Namespace } from '../../client/kubernetes-namespace.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import type { PodAffinityTerm } from '../../client/kubernetes-pod-spec.js'
import { type LabelSelector, matchesLabelSelector } from '../../client/kubernetes-selector.js'
import type { CountQuery } from './pod-counts.js'
import type { Bucket, PodIndex, PodQuery } from './pod-index.js'

export interface ResolvedTerm {
  topologyKey: string
  pods: PodQuery
}

/** An anti-affinity term, and the pods that have it. */
export interface SharedTerm {
  pods: PodQuery
  /** Like a bucket of the index, it lists only indexed pods. */
  owners: Pod[]
  selectedPodsQuery: CountQuery
  ownersQuery: CountQuery
}

const noPods: PodQuery = { key: 'none', buckets: [], matches: () => false }

export const getAffinityTerms = ({ spec }: Pod): PodAffinityTerm[] =>
  spec?.affinity?.podAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []

export const getAntiAffinityTerms = ({ spec }: Pod): PodAffinityTerm[] =>
  spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []

export const isEmptySelector = ({
  matchLabels = {},
  matchExpressions = [],
}: LabelSelector): boolean => Object.keys(matchLabels).length === 0 && matchExpressions.length === 0

/** Whether a term cannot be evaluated without the labels of namespaces. */
export const needsNamespaceLabels = ({ namespaceSelector }: PodAffinityTerm): boolean =>
  namespaceSelector !== undefined && !isEmptySelector(namespaceSelector)

export class AffinityTerms {
  readonly #selectedNamespaces = new Map<string, string[]>()
  readonly #sharedTerms = new Map<string, SharedTerm>()
  readonly #sharedTermsByTarget = new Map<Bucket, SharedTerm[]>()
  readonly #sharedTermsByOwner = new Map<Pod, SharedTerm[]>()
  readonly #sharedTermsBySelectedPod = new Map<Pod, SharedTerm[]>()

  constructor(
    private readonly index: PodIndex,
    pods: readonly Pod[],
    private readonly namespaces: readonly Namespace[] | undefined,
  ) {
    for (const pod of pods) {
      for (const term of this.listAntiAffinity(pod)) term.owners.push(pod)
    }
  }

  /** Empty if a term needs the labels of namespaces, and these are unknown. */
  listAffinity(pod: Pod): ResolvedTerm[] {
    const terms = getAffinityTerms(pod)
    if (!this.namespaces && terms.some(needsNamespaceLabels)) return []

    return terms.map((term) => this.#resolve(pod, term))
  }

  listAntiAffinity(pod: Pod): readonly SharedTerm[] {
    const terms = getAntiAffinityTerms(pod)
    if (terms.length === 0) return []

    return getOrCreate(this.#sharedTermsByOwner, pod, () => [
      ...new Set(terms.map((term) => this.#share(this.#resolve(pod, term)))),
    ])
  }

  /** The anti-affinity terms of other pods that select this one. */
  listAntiAffinityAgainst(pod: Pod): readonly SharedTerm[] {
    if (this.#sharedTerms.size === 0) return []

    return getOrCreate(this.#sharedTermsBySelectedPod, pod, () =>
      this.index
        .listBuckets(pod)
        .flatMap((bucket) => this.#sharedTermsByTarget.get(bucket) ?? [])
        .filter((term) => term.pods.matches(pod)),
    )
  }

  #share({ topologyKey, pods }: ResolvedTerm): SharedTerm {
    const key = `${topologyKey} ${pods.key}`

    return getOrCreate(this.#sharedTerms, key, () => {
      const owners: Pod[] = []
      const term: SharedTerm = {
        pods,
        owners,
        selectedPodsQuery: {
          key: `selected by ${key}`,
          topologyKey,
          buckets: pods.buckets,
          includes: ({ pod }) => pods.matches(pod),
        },
        ownersQuery: {
          key: `owners of ${key}`,
          topologyKey,
          buckets: [owners],
          includes: ({ pod }) => this.listAntiAffinity(pod).includes(term),
        },
      }

      this.#sharedTermsBySelectedPod.clear()
      for (const bucket of pods.buckets) {
        getOrCreate(this.#sharedTermsByTarget, bucket, () => []).push(term)
      }

      return term
    })
  }

  /** The API server has already merged `matchLabelKeys` into the selector. */
  #resolve(owner: Pod, term: PodAffinityTerm): ResolvedTerm {
    const { topologyKey, labelSelector } = term
    if (!labelSelector) return { topologyKey, pods: noPods }

    return {
      topologyKey,
      pods: this.index.select(labelSelector, this.#listNamespaces(owner, term)),
    }
  }

  /** Undefined for all namespaces. */
  #listNamespaces(owner: Pod, term: PodAffinityTerm): string[] | undefined {
    const { namespaces = [], namespaceSelector } = term
    if (!namespaceSelector) {
      return namespaces.length > 0 ? namespaces : [owner.metadata.namespace ?? '']
    }
    if (isEmptySelector(namespaceSelector)) return undefined

    const selected = getOrCreate(this.#selectedNamespaces, JSON.stringify(namespaceSelector), () =>
      (this.namespaces ?? [])
        .filter(({ metadata }) => matchesLabelSelector(namespaceSelector, metadata.labels))
        .map(({ metadata }) => metadata.name),
    )

    return [...namespaces, ...selected]
  }
}
