// Decides whether a ready pod may stop now. The plan and the drain both ask `findEvictionWait`. It
// counts pods, because the status of a controller lags behind them, and no time limit permits an
// eviction.

import { isLongRunning, isPodTerminating, isServing, type Pod } from '../client/kubernetes-pod.js'
import { countDesiredPods, type Replicas, resolveMaxUnavailable } from './controllers.js'
import { isProgressing } from './overdue.js'
import { getOrdinal, isUpdatingMembers, returnsUnproven } from './revisions.js'
import { getUnreadySinceMs } from './start-time.js'

/**
 * - `replacement`: a pod that this command has evicted is not replaced yet.
 * - `last-replica`, `majority`: too few other pods are ready.
 * - `order`: a StatefulSet creates a member only while those before it are ready.
 * - `revision`: the member would return with a template that has never been ready.
 * - `rollout`: the controller is replacing pods itself.
 */
export type WaitCause =
  | 'budget'
  | 'replacement'
  | 'last-replica'
  | 'majority'
  | 'order'
  | 'revision'
  | 'rollout'

export interface EvictionWait {
  cause: WaitCause
  /** How many more pods have to become ready. */
  missing: number
  /** The pods that could become ready. */
  candidates: readonly Pod[]
}

/** The evictions of a command whose replacements are not ready yet, although they fit on a node. */
export type Unreplaced = Pick<EvictionWait, 'missing' | 'candidates'>

/** A controller relies on a pod only after it has been ready for `minReadySeconds`. */
export const isAvailable = (pod: Pod, { controller }: Replicas): boolean => {
  const minReadyMs = (controller?.spec?.minReadySeconds ?? 0) * 1000
  const isTooNew = minReadyMs > 0 && Date.now() - getUnreadySinceMs(pod) < minReadyMs

  return isServing(pod) && !isTooNew
}

const listUnreadyPods = ({ pods }: Replicas): Pod[] => pods.filter((pod) => !isServing(pod))

const isStatefulSet = ({ controller }: Replicas): boolean => controller?.kind === 'StatefulSet'

/** The pods that always stay ready: one of several, or all other members, or else a majority. */
export const countEssentialPods = (replicas: Replicas): number => {
  const desired = countDesiredPods(replicas)
  const needed = isStatefulSet(replicas) ? Math.floor(desired / 2) + 1 : 1

  return Math.max(0, Math.min(desired - 1, needed))
}

/** The fewest ready pods with which several replicas may be missing at the same time. */
export const countUndisturbed = (replicas: Replicas): number => {
  const maxUnavailable = replicas.controller && resolveMaxUnavailable(replicas.controller)
  return countDesiredPods(replicas) - Math.max(1, maxUnavailable ?? 1)
}

/** A StatefulSet that is updating its members would stop one beside the evicted one. */
const findUpdateWait = (replicas: Replicas): EvictionWait | undefined => {
  const candidates = listUnreadyPods(replicas)
  const progresses = isUpdatingMembers(replicas) && candidates.every(isProgressing)

  return progresses ? { cause: 'rollout', missing: candidates.length, candidates } : undefined
}

/** Why a StatefulSet would not bring this member back as it is. */
const findMemberWait = (pod: Pod, replicas: Replicas): EvictionWait | undefined => {
  if (returnsUnproven(pod, replicas)) {
    const candidates = isUpdatingMembers(replicas) ? listUnreadyPods(replicas) : []
    return { cause: 'revision', missing: Math.max(1, candidates.length), candidates }
  }

  if (replicas.controller?.spec?.podManagementPolicy !== 'OrderedReady') return undefined

  const ordinal = getOrdinal(pod)
  const predecessors = replicas.pods.filter((member) => getOrdinal(member) < ordinal)
  const expected = ordinal - (replicas.controller.spec.ordinals?.start ?? 0)
  const missing = expected - predecessors.filter(isServing).length
  const candidates = predecessors.filter((member) => !isServing(member))

  return missing > 0 ? { cause: 'order', missing, candidates } : undefined
}

/** The owner's own rollout is about to replace a single replica, without an outage. */
const findSuccessorWait = (pod: Pod, { controller, pods }: Replicas): EvictionWait | undefined => {
  if (controller?.kind !== 'Deployment' || controller.spec?.paused) return undefined

  const candidates = pods.filter(
    (other) =>
      other !== pod && !isPodTerminating(other) && (isServing(other) || isProgressing(other)),
  )

  return candidates.length > 0 ? { cause: 'rollout', missing: 0, candidates } : undefined
}

/**
 * Why a pod has to keep running for now. Undefined if it may be evicted. With a disruption budget,
 * the API server decides how many pods may stop.
 */
export const findEvictionWait = (
  pod: Pod,
  replicas: Replicas,
  unreplaced: Unreplaced,
  hasBudget: boolean,
): EvictionWait | undefined => {
  const updateWait = isStatefulSet(replicas) ? findUpdateWait(replicas) : undefined
  if (updateWait || !isServing(pod) || !isLongRunning(pod)) return updateWait

  const desired = countDesiredPods(replicas)
  const others = replicas.pods.filter((other) => other !== pod && isAvailable(other, replicas))
  const isUndisturbed = others.length >= Math.max(1, countUndisturbed(replicas))
  const waitsForReplacement = hasBudget ? others.length === 0 : !isUndisturbed
  if (unreplaced.missing > 0 && waitsForReplacement) return { cause: 'replacement', ...unreplaced }

  const memberWait = isStatefulSet(replicas) ? findMemberWait(pod, replicas) : undefined
  if (memberWait) return memberWait
  if (desired < 2) return findSuccessorWait(pod, replicas)
  if (hasBudget) return undefined

  const needed = countEssentialPods(replicas)
  if (others.length >= needed) return undefined

  return {
    cause: others.length === 0 ? 'last-replica' : 'majority',
    missing: needed - others.length,
    candidates: replicas.pods.filter((other) => other !== pod && !others.includes(other)),
  }
}

/**
 * Sorts pods for their eviction. Those that are not ready go first, and those that fit nowhere
 * last, because they do not return. The members of a StatefulSet go from the highest ordinal down,
 * so that no replacement waits for an earlier member.
 */
export const sortForEviction = (pods: readonly Pod[], unplaced: ReadonlyMap<Pod, string>): Pod[] =>
  pods.toSorted(
    (a, b) =>
      Number(isServing(a)) - Number(isServing(b)) ||
      Number(unplaced.has(a)) - Number(unplaced.has(b)) ||
      (getOrdinal(b) || 0) - (getOrdinal(a) || 0),
  )
