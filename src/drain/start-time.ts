// How long a pod may take to become ready, by its own spec.

import type { Container } from '../client/kubernetes-container.js'
import { isReady } from '../client/kubernetes-object.js'
import { isPodTerminating, listContainers, type Pod } from '../client/kubernetes-pod.js'

/** Every pod gets this time, in addition to what its probes declare. */
export const baseStartMs = 180_000

/** For pulling images and running init containers, whose duration no spec declares. */
export const preparationMs = 1_800_000

/** The kubelet may restart a container before it reports the pod as not ready. */
const reportingDelayMs = 10_000

const getProbeSeconds = ({ startupProbe, readinessProbe, livenessProbe }: Container): number => {
  const { initialDelaySeconds = 0, periodSeconds = 10, failureThreshold = 3 } = startupProbe ?? {}
  const startup = startupProbe ? initialDelaySeconds + periodSeconds * failureThreshold : 0
  const delays = [readinessProbe, livenessProbe].map((probe) => probe?.initialDelaySeconds ?? 0)

  return startup + Math.max(...delays)
}

/** The time that the probes of a pod give it to start. */
export const getDeclaredStartMs = (pod: Pod): number =>
  listContainers(pod).reduce((sum, container) => sum + getProbeSeconds(container) * 1000, 0)

/** The time that a working pod may need to pass its probes again after a kubelet restart. */
export const getProbingMs = (pod: Pod): number => {
  const seconds = listContainers(pod).map(({ readinessProbe = {} }) => {
    const { periodSeconds = 0, successThreshold = 1 } = readinessProbe
    return periodSeconds * successThreshold
  })

  return Math.max(0, ...seconds) * 1000
}

/** When the pod was last ready, or else created, as Unix time. NaN if that is unknown. */
export const getUnreadySinceMs = ({ metadata, status }: Pod): number => {
  const condition = status?.conditions?.find(({ type }) => type === 'Ready')
  return Date.parse(condition?.lastTransitionTime ?? String(metadata.creationTimestamp))
}

/** Whether a pod is on its way to readiness, unlike one that has stopped passing its probe. */
export const isStarting = (pod: Pod): boolean => {
  if (isReady(pod) || isPodTerminating(pod) || !pod.spec?.nodeName) return false
  if (pod.status?.phase === 'Pending') return true

  const earliestMs = getUnreadySinceMs(pod) - reportingDelayMs
  return (pod.status?.containerStatuses ?? []).some(
    ({ state }) => Date.parse(state?.running?.startedAt ?? '') >= earliestMs,
  )
}
