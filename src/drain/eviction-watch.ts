// Follows the evictions that a running drain is refused.

import { realClock } from '../base/clock.js'
import { getApplicationName, type Pod } from '../client/kubernetes-pod.js'
import { ProblemError } from '../model/problem.js'
import type { ApiAccess } from './access.js'
import {
  awaitsNode,
  type BlockedEviction,
  findBlockedEvictions,
  isBlockedForGood,
  isOverdue,
  toEvictionProblem,
} from './blocked-evictions.js'
import { getEvictedApplications } from './paced-eviction.js'
import { type PodFailure, trackStuckPods } from './stuck-pods.js'
import { readWorkloads } from './workloads.js'

/** Each look lists all pods of the cluster. */
const intervalMs = 2000

/**
 * Creates a function that explains why pods were not evicted. It throws pod-budget-not-met or
 * pod-not-recreated once waiting cannot help.
 */
export const watchRefusedEvictions = (
  access: ApiAccess,
  node: string,
  stranded: ReadonlySet<string>,
): ((refusedPods: readonly Pod[]) => Promise<BlockedEviction[]>) => {
  const clock = access.clock ?? realClock
  const findStuck = trackStuckPods(clock)
  /** The pods that have waited for a node, so that their age proves nothing. */
  const delayedUids = new Set<string | undefined>()
  let evictions: BlockedEviction[] = []
  let nextLookMs = 0

  return async (refusedPods) => {
    if (refusedPods.length === 0) return []
    if (clock.nowMs() < nextLookMs) return evictions

    const workloads = await readWorkloads(access)
    nextLookMs = clock.nowMs() + intervalMs
    evictions = findBlockedEvictions(workloads, refusedPods, stranded)

    const otherNodes = workloads.nodes.filter(({ metadata }) => metadata.name !== node)
    const failures = evictions.flatMap((eviction) => eviction.failures)
    const delayed = failures.filter((failure) => awaitsNode(failure, otherNodes))
    for (const { pod } of delayed) delayedUids.add(pod?.metadata.uid)

    const stuck = findStuck(failures.filter((failure) => !delayed.includes(failure)))

    for (const eviction of evictions) {
      const isMoving = getEvictedApplications(access).has(getApplicationName(eviction.pod))
      const isStuck = (failure: PodFailure): boolean => {
        if (stuck.includes(failure)) return true
        if (isMoving || delayedUids.has(failure.pod?.metadata.uid)) return false

        return isOverdue(failure, eviction)
      }

      if (isBlockedForGood(eviction, otherNodes, isStuck)) {
        throw new ProblemError(toEvictionProblem(eviction))
      }
    }

    return evictions
  }
}
