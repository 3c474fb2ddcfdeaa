// One round of evictions: each pod that the rules allow to stop now, by a fresh count of its peers.

import { groupBy } from '../base/group-by.js'
import {
  getApplicationName,
  isPodTerminating,
  isServing,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { NodeClient } from './access.js'
import { describeWait } from './blocked-evictions.js'
import { findPodBudgets, listDisruptionBudgets } from './budgets.js'
import { type Replicas, readReplicas } from './controllers.js'
import { evict } from './evict.js'
import { findEvictionWait } from './eviction-rules.js'
import { asTerminating, type EvictionLedger } from './ledger.js'

export interface EvictionRound {
  evicted: Pod[]
  /** What the other pods wait for. */
  waiting: Map<Pod, string>
}

export interface RoundRules {
  ledger: EvictionLedger
  /** Applications whose loss the user has accepted. Only their budgets apply. */
  exempt: ReadonlySet<string>
  /** Replacements that fit on no node. */
  unplacedUids: ReadonlySet<string | undefined>
}

/** Whether a pod has arrived or become ready since the assessment, which saw it as `assessed`. */
export const isUnassessed = (pod: Pod, assessed: Pod | undefined): boolean =>
  !assessed || (isServing(pod) && !isServing(assessed))

/**
 * Evicts the pods of each application in the given order, and the applications in parallel. `pods`
 * are as the assessment saw them.
 */
export const evictInTurn = async (
  client: NodeClient,
  pods: readonly Pod[],
  { ledger, exempt, unplacedUids }: RoundRules,
): Promise<EvictionRound> => {
  const round: EvictionRound = { evicted: [], waiting: new Map() }
  if (pods.length === 0) return round

  const [budgets, replicasByName] = await Promise.all([
    listDisruptionBudgets(client),
    readReplicas(client, pods),
  ])

  const fitsNowhere = ({ metadata, spec }: Pod): boolean =>
    !spec?.nodeName && unplacedUids.has(metadata.uid)

  /** Nothing is awaited between the count and its record, so that parallel drains take turns. */
  const tryEvict = async (
    pod: Pod,
    assessed: Pod,
    listed: Replicas,
  ): Promise<string | undefined> => {
    if (isUnassessed(pod, assessed)) return `a new assessment of ${podName(pod)}`

    const isStopped = (other: Pod): boolean =>
      other !== pod && !isPodTerminating(other) && ledger.isStopped(other)
    const peers = listed.pods.map((other) => (isStopped(other) ? asTerminating(other) : other))
    const replicas = { ...listed, pods: peers }

    const unreplaced = ledger.findUnreplaced(replicas, fitsNowhere)
    const hasBudget = findPodBudgets(pod, budgets).length > 0
    const wait = findEvictionWait(pod, replicas, unreplaced, hasBudget)
    if (wait && !exempt.has(replicas.application)) return describeWait(pod, wait.cause)

    ledger.recordEviction(pod, replicas)
    const refusal = await evict(client, pod)
    if (refusal === undefined) return undefined

    ledger.recordRefusal(pod, listed)
    return `${podName(pod)}: ${refusal}`
  }

  const evictApplication = async ([application, queue]: [string, Pod[]]): Promise<void> => {
    const replicas = replicasByName.get(application)
    let earlierWait: string | undefined

    for (const queued of queue) {
      const pod = replicas?.pods.find(({ metadata }) => metadata.uid === queued.metadata.uid)
      if (!pod || !replicas) continue

      const reason = earlierWait ?? (await tryEvict(pod, queued, replicas))
      if (reason === undefined) round.evicted.push(pod)
      else round.waiting.set(pod, reason)

      if (isServing(pod)) earlierWait = reason
    }
  }

  await Promise.all([...groupBy(pods, getApplicationName)].map(evictApplication))
  return round
}
