import { getOrCreate } from '../../base/get-or-create.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import { type LabelSelector, matchesLabelSelector } from '../../client/kubernetes-selector.js'

/** The indexed pods that share one property, such as a label or their namespace. */
export type Bucket = readonly Pod[]

export interface PodQuery {
  /** Queries with the same key match the same pods. */
  key: string
  /** Each matching pod belongs to exactly one of these. */
  buckets: readonly Bucket[]
  matches(pod: Pod): boolean
}

const anyPod = '*'
const toNamespaceKey = (namespace: string | undefined): string => `namespace ${namespace}`
const toLabelKey = (label: string, value: string): string => `${label}=${value}`

const countPods = (buckets: readonly Bucket[]): number =>
  buckets.reduce((sum, bucket) => sum + bucket.length, 0)

/** Finds the pods of a label selector without testing every pod. */
export class PodIndex {
  readonly #buckets = new Map<string, Pod[]>()
  readonly #bucketsByPod = new Map<Pod, Pod[][]>()
  readonly #queries = new Map<string, PodQuery>()

  constructor(pods: readonly Pod[]) {
    for (const pod of pods) {
      for (const bucket of this.#listBuckets(pod)) bucket.push(pod)
    }
  }

  /** The buckets to which a pod belongs. A pod that is not indexed does not appear in them. */
  listBuckets(pod: Pod): readonly Bucket[] {
    return this.#listBuckets(pod)
  }

  /** Without `namespaces`, the query covers all of them. */
  select(selector: LabelSelector, namespaces?: readonly string[]): PodQuery {
    const key = JSON.stringify([selector, namespaces])

    return getOrCreate(this.#queries, key, () => {
      const names = namespaces && new Set(namespaces)
      const matches = ({ metadata }: Pod): boolean =>
        (!names || names.has(metadata.namespace ?? '')) &&
        matchesLabelSelector(selector, metadata.labels)

      return { key, buckets: this.#chooseBuckets(selector, namespaces), matches }
    })
  }

  #chooseBuckets(selector: LabelSelector, namespaces: readonly string[] | undefined): Bucket[] {
    const { matchLabels = {}, matchExpressions = [] } = selector
    const alternatives = [
      namespaces?.map(toNamespaceKey) ?? [anyPod],
      ...Object.entries(matchLabels).map(([label, value]) => [toLabelKey(label, value)]),
      ...matchExpressions
        .filter(({ operator }) => operator === 'In')
        .map(({ key, values = [] }) => values.map((value) => toLabelKey(key, value))),
    ]

    return alternatives
      .map((keys) => [...new Set(keys)].map((key) => this.#getBucket(key)))
      .reduce((best, buckets) => (countPods(buckets) < countPods(best) ? buckets : best))
  }

  #listBuckets(pod: Pod): Pod[][] {
    return getOrCreate(this.#bucketsByPod, pod, () => {
      const { namespace = '', labels = {} } = pod.metadata
      const labelKeys = Object.entries(labels).map(([label, value]) => toLabelKey(label, value))

      return [anyPod, toNamespaceKey(namespace), ...labelKeys].map((key) => this.#getBucket(key))
    })
  }

  #getBucket(key: string): Pod[] {
    return getOrCreate(this.#buckets, key, () => [])
  }
}

export const listMatchingPods = ({ buckets, matches }: PodQuery): Pod[] =>
  buckets.flatMap((bucket) => bucket.filter(matches))
