import { realClock } from '../base/clock.js'
import type { ApiAccess, NodeClient } from './access.js'
import { type Budget, budgetsOf } from './budgets.js'
import { evict } from './evict.js'
import { applicationOf, type Pod, podName } from './pods.js'
import { missingReplicas, replicaOwner } from './replicas.js'

export const pauseMs = 500

/**
 * Time of the last eviction for each controller, by all drains with the same access. Several nodes
 * are drained at once, and a controller reports a missing replica only a moment after the eviction.
 */
const lastEvictions = new WeakMap<ApiAccess, Map<string, number>>()

/** Evicts the pod, or returns the reason why that is not possible now. */
export type Evict = (
  client: NodeClient,
  pod: Pod,
  budgets: readonly Budget[],
) => Promise<string | undefined>

/**
 * Without a budget, a replica is evicted only after the previous one was replaced. `stranded`
 * applications get no replacement.
 */
export const pacedEvictions = (access: ApiAccess, stranded: ReadonlySet<string>): Evict => {
  const clock = access.clock ?? realClock
  const evictions = lastEvictions.get(access) ?? new Map<string, number>()
  lastEvictions.set(access, evictions)

  /** Time at which a pod was first kept because replicas are missing. */
  const sinceMs = new Map<string, number>()

  return async (client, pod, budgets) => {
    const name = podName(pod)
    const owner =
      budgetsOf(pod, budgets).length === 0 && !stranded.has(applicationOf(pod))
        ? replicaOwner(pod)
        : undefined
    if (!owner) return evict(client, pod)

    const namespace = pod.metadata.namespace ?? 'default'
    const key = `${namespace}/${owner.kind}/${owner.name}`
    const lastMs = evictions.get(key)
    if (lastMs !== undefined && clock.nowMs() - lastMs < pauseMs) {
      return `another pod of ${owner.kind} ${owner.name} goes first`
    }

    // Until this attempt ends, no other pod of the controller is evicted.
    evictions.set(key, Number.POSITIVE_INFINITY)
    const firstMs = sinceMs.get(name) ?? clock.nowMs()
    sinceMs.set(name, firstMs)

    let isTried = false
    try {
      const missing = await missingReplicas(client, owner, namespace, clock.nowMs() - firstMs)
      if (missing) return missing
      isTried = true
      return await evict(client, pod)
    } finally {
      if (isTried) evictions.set(key, clock.nowMs())
      else evictions.delete(key)
    }
  }
}
