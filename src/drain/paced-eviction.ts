import { realClock } from '../base/clock.js'
import { getApplicationName, type Pod, podName } from '../client/kubernetes-pod.js'
import type { ApiAccess, NodeClient } from './access.js'
import { type Budget, findPodBudgets } from './budgets.js'
import { evict } from './evict.js'
import { describeMissingReplicas, getReplicaOwner } from './replicas.js'

export const evictionIntervalMs = 500

/**
 * Time of the last eviction for each controller, shared by all drains with the same access. Several
 * nodes are drained at once, and a controller reports a missing replica only a moment after the
 * eviction.
 */
const lastEvictions = new WeakMap<ApiAccess, Map<string, number>>()

const evictedApplications = new WeakMap<ApiAccess, Set<string>>()

/** The applications of which the drains with this access have evicted a ready pod. */
export const getEvictedApplications = (access: ApiAccess): Set<string> => {
  const applications = evictedApplications.get(access) ?? new Set<string>()
  evictedApplications.set(access, applications)
  return applications
}

/** Evicts the pod, or returns the reason why that is not possible now. */
export type Evictor = (
  client: NodeClient,
  pod: Pod,
  budgets: readonly Budget[],
) => Promise<string | undefined>

/**
 * Creates a function that evicts pods, and protects applications without a disruption budget: a
 * replica is evicted only after the previous one was replaced. `stranded` applications are exempt,
 * because their pods cannot be replaced.
 */
export const createPacedEvictor = (access: ApiAccess, stranded: ReadonlySet<string>): Evictor => {
  const clock = access.clock ?? realClock
  const evictionTimes = lastEvictions.get(access) ?? new Map<string, number>()
  lastEvictions.set(access, evictionTimes)

  /** When each pod began to wait for missing replicas. */
  const firstAttemptTimes = new Map<string, number>()

  return async (client, pod, budgets) => {
    const name = podName(pod)
    const needsPacing =
      findPodBudgets(pod, budgets).length === 0 && !stranded.has(getApplicationName(pod))
    const owner = needsPacing ? getReplicaOwner(pod) : undefined
    if (!owner) return evict(client, pod)

    const namespace = pod.metadata.namespace ?? 'default'
    const controllerKey = `${namespace}/${owner.kind}/${owner.name}`
    const lastEvictionMs = evictionTimes.get(controllerKey)
    if (lastEvictionMs !== undefined && clock.nowMs() - lastEvictionMs < evictionIntervalMs) {
      return `another pod of ${owner.kind} ${owner.name} goes first`
    }

    // Until this attempt ends, no other pod of the controller is evicted.
    evictionTimes.set(controllerKey, Number.POSITIVE_INFINITY)
    const firstAttemptMs = firstAttemptTimes.get(name) ?? clock.nowMs()
    firstAttemptTimes.set(name, firstAttemptMs)

    let hasSentEviction = false
    try {
      const waitReason = await describeMissingReplicas(
        client,
        owner,
        namespace,
        clock.nowMs() - firstAttemptMs,
      )
      if (waitReason) return waitReason
      hasSentEviction = true
      return await evict(client, pod)
    } finally {
      if (hasSentEviction) evictionTimes.set(controllerKey, clock.nowMs())
      else evictionTimes.delete(controllerKey)
    }
  }
}
