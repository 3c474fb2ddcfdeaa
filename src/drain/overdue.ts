import { isPodTerminating, type Pod } from '../client/kubernetes-pod.js'
import {
  baseStartMs,
  getDeclaredStartMs,
  getUnreadySinceMs,
  isStarting,
  preparationMs,
} from './start-time.js'
import { diagnosePod, type PodFailure } from './stuck-pods.js'

/** The kubelet does not even try to pull such an image. */
const hasUnusableImage = ({ status }: Pod): boolean =>
  (status?.containerStatuses ?? []).some(({ state }) =>
    ['ErrImageNeverPull', 'InvalidImageName'].includes(state?.waiting?.reason ?? ''),
  )

/**
 * Whether a pod has been unready for longer than its failure or its start can explain. If no pod of
 * its application is ready (`isUnproven`), it gets only the time that its spec declares.
 */
export const isOverdue = ({ pod, finalAfterMs }: PodFailure, isUnproven = false): boolean => {
  if (!pod) return false
  if (isPodTerminating(pod)) {
    return Date.now() - Date.parse(String(pod.metadata.deletionTimestamp)) > baseStartMs
  }
  if (hasUnusableImage(pod)) return true

  const unreadyMs = Date.now() - getUnreadySinceMs(pod)
  if (finalAfterMs !== undefined) return unreadyMs > finalAfterMs
  if (pod.status?.phase === 'Pending') return unreadyMs > preparationMs

  return unreadyMs > getDeclaredStartMs(pod) + (isUnproven && isStarting(pod) ? 0 : baseStartMs)
}

/** Whether a pod is starting or terminating, and nothing suggests that it will not finish that. */
export const isProgressing = (pod: Pod): boolean => {
  const failure = diagnosePod(pod)
  if (failure?.kind !== 'starting' && failure?.kind !== 'terminating') return false

  return !isOverdue(failure)
}
