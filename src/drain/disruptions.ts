// Tells the user what an assessed drain means for each application.

import { groupBy } from '../base/group-by.js'
import {
  getApplicationName,
  isLongRunning,
  isPodTerminating,
  isServing,
  isStandalone,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { Disruption } from '../model/plan.js'
import { type DrainAssessment, restartableAddOns } from './assess.js'
import { findPodBudgets, isOperatorManaged } from './budgets.js'
import { isDeletedBeforeReboot } from './daemon-pods.js'
import { getReplicas } from './drain-state.js'
import { countEssentialPods, countUndisturbed } from './eviction-rules.js'
import { type DrainIntent, type DrainKind, returnsToService } from './intent.js'
import { isOnlyReadyPod } from './pod-losses.js'
import { getNodeName, isMovable } from './pods.js'
import { listWritableVolumes } from './volumes.js'

const isWorking = (pod: Pod): boolean => isServing(pod) && isLongRunning(pod)

const isOwnPod = (pod: Pod): boolean =>
  restartableAddOns.includes(getApplicationName(pod)) ||
  pod.metadata.labels?.['app.kubernetes.io/managed-by'] === 'quorate'

/** The fewest ready pods that the evictions leave, before the pods that stay on the node stop. */
const countReadyDuringEvictions = (
  pod: Pod,
  { state, exempt, destinations, kept }: DrainAssessment,
  { kind, leaving = [getNodeName(pod)] }: DrainIntent,
): number => {
  const replicas = getReplicas(state, pod)
  const readyPods = replicas.pods.filter(isServing)
  const ready = readyPods.length
  const evictedPods = readyPods.filter(
    (other) => leaving.includes(getNodeName(other)) && !kept.has(podName(other)),
  )

  const untouched = ready - evictedPods.length
  if (evictedPods.length === 0 || exempt.has(replicas.application)) return untouched

  // Other nodes may reboot or be upgraded at the same time.
  const lowerBound = returnsToService(kind) ? 0 : untouched

  const [budget] = findPodBudgets(pod, state.budgets)
  if (budget) {
    const { currentHealthy = 0, desiredHealthy = 0 } = budget.status ?? {}
    const required = isOperatorManaged(pod, budget) ? 0 : desiredHealthy - currentHealthy + ready

    return Math.max(lowerBound, Math.min(1, ready - 1), Math.min(required, ready))
  }

  const unplaced = evictedPods.filter((other) => destinations.unplaced.has(other)).length
  const missing = destinations.isFull ? evictedPods.length : Math.max(1, unplaced)
  const paced = Math.min(ready - missing, countUndisturbed(replicas))

  return Math.min(ready, Math.max(lowerBound, paced, countEssentialPods(replicas)))
}

/** Completes "is down" or "has fewer pods". Undefined if its pods only move. */
const describeAbsence = (
  pods: readonly Pod[],
  { kept, destinations }: DrainAssessment,
  kind: DrainKind,
): string | undefined => {
  const untilReturn = 'until the machine is back'
  if (pods.some((pod) => kept.has(podName(pod)))) {
    return kind === 'upgrade' ? 'if the new kubelet restarts its pods, which stay' : untilReturn
  }

  if (!pods.some(isMovable)) return kind === 'remove' ? 'without the machine' : untilReturn
  if (pods.some(isStandalone)) return 'for good'

  const [reason] = pods.flatMap((pod) => destinations.unplaced.get(pod) ?? [])
  if (reason === undefined) return undefined

  const end = returnsToService(kind) ? untilReturn : 'until it gets another node'
  return `${end}, because no other node fits (${reason})`
}

const describeApplication = (
  pods: readonly [Pod, ...Pod[]],
  assessment: DrainAssessment,
  intent: DrainIntent,
): Disruption => {
  const [pod] = pods
  const application = getApplicationName(pod)
  const { restarts, obstacles } = assessment.singleReplicas
  if (restarts.has(application)) {
    const reason = 'runs twice for a moment: a rolling restart starts its new pod first'
    return { application, effect: 'runs-twice', minReady: 1, reason }
  }

  const keptCount = pods.filter((other) => assessment.kept.has(podName(other))).length
  const minReady = Math.max(0, countReadyDuringEvictions(pod, assessment, intent) - keptCount)
  const absence = describeAbsence(pods, assessment, intent.kind)
  if (minReady > 0 && isMovable(pod)) {
    const reason = absence ? `has fewer pods ${absence}` : ''
    return { application, effect: 'fewer-replicas', minReady, reason }
  }

  const obstacle = obstacles.get(application)
  const startTime = obstacle ? `for its start time, because ${obstacle}` : 'for its start time'
  return { application, effect: 'down', minReady: 0, reason: `is down ${absence ?? startTime}` }
}

/** One entry for each application that has fewer ready pods during the drain, or runs twice. */
export const listDisruptions = (assessment: DrainAssessment, intent: DrainIntent): Disruption[] => {
  const { state, pods, kept, victims } = assessment
  const { kind } = intent

  const stops = (pod: Pod): boolean => {
    if (isMovable(pod)) return kind !== 'drain' || !kept.has(podName(pod))
    return (kind === 'reboot' || kind === 'remove') && isOnlyReadyPod(pod, state) && !isOwnPod(pod)
  }

  const disruptions = new Map<string, Disruption>()
  const groups = groupBy(pods.filter(isWorking).filter(stops), getApplicationName)
  for (const [application, [pod, ...others]] of groups) {
    if (pod) disruptions.set(application, describeApplication([pod, ...others], assessment, intent))
  }

  for (const { application, pods: preemptedPods } of victims) {
    const ready = state.replicas.get(application)?.pods.filter(isServing).length ?? 0
    const { minReady: withoutPreemption = ready } = disruptions.get(application) ?? {}
    const minReady = Math.max(0, withoutPreemption - preemptedPods.length)

    const effect = minReady > 0 ? 'fewer-replicas' : 'down'
    const outcome = minReady > 0 ? 'has fewer pods' : 'is down'
    const reason = `${outcome}, because a pod of a higher priority needs its room`
    disruptions.set(application, { application, effect, minReady, reason })
  }

  return [...disruptions.values()]
}

const listVolumesOfPods = (pods: readonly Pod[], listVolumes: (pod: Pod) => unknown[]): string[] =>
  pods
    .filter((pod) => !isPodTerminating(pod) && !isOwnPod(pod))
    .flatMap((pod) => {
      const names = listVolumes(pod).join(', ')
      return names ? `${podName(pod)} (${names})` : []
    })

/** The user's pods that lose their emptyDir volumes, as `namespace/name (volumes)`. */
export const listDeletedEmptyDirs = (
  { pods, kept }: DrainAssessment,
  kind: DrainKind,
): string[] => {
  const isDeleted = (pod: Pod): boolean => {
    if (kept.has(podName(pod))) return false
    return isMovable(pod) || kind === 'remove' || (kind === 'reboot' && isDeletedBeforeReboot(pod))
  }

  return listVolumesOfPods(pods.filter(isDeleted), ({ spec }) =>
    (spec?.volumes ?? []).filter(({ emptyDir }) => emptyDir).map(({ name }) => name),
  )
}

/** Such a directory may hold data, or only a socket or logs. As `namespace/name (paths)`. */
export const listAbandonedHostPaths = ({ podsToEvict, destinations }: DrainAssessment): string[] =>
  listVolumesOfPods(
    podsToEvict.filter((pod) => !destinations.unplaced.has(pod)),
    (pod) => listWritableVolumes(pod).flatMap(({ hostPath }) => hostPath?.path ?? []),
  )
