// Decides what a reboot does with the pod of a DaemonSet.

import { isServing, type Pod } from '../client/kubernetes-pod.js'
import { isDeletedBeforeReboot } from './daemon-pods.js'
import { findDataLoss } from './data-losses.js'
import { type DrainState, getReplicas } from './drain-state.js'
import type { EvidenceMap } from './dry-runs.js'
import { isOnlyReadyPod } from './pod-losses.js'
import { changedTemplate, returnsUnproven } from './revisions.js'

export interface DaemonPodFate {
  /** The pod is not deleted before the reboot, because it would not return as it is. */
  stays: boolean
  /** Why the reboot is a loss. */
  lossReason: string | undefined
}

/**
 * The pod at which a rollout is stuck stays too: without it, the rollout would continue on another
 * node. Staying cannot save a pod that lacks a Secret, or an outdated one of a rolling update, which
 * the controller replaces as soon as it is not ready.
 */
export const findDaemonPodFate = (
  pod: Pod,
  state: DrainState,
  evidence: EvidenceMap,
): DaemonPodFate => {
  const replicas = getReplicas(state, pod)
  const { blocker: admissionBlocker, missingReference } = evidence.get(replicas.application) ?? {}
  const isUnproven = returnsUnproven(pod, replicas)
  const blocker = admissionBlocker ?? (isUnproven ? changedTemplate : undefined)

  const isDeleted = isDeletedBeforeReboot(pod)
  const stays = isDeleted && Boolean(blocker ?? findDataLoss(pod, state, 'reboot'))
  if (!isServing(pod)) return { stays, lossReason: undefined }

  const isUpdated =
    isUnproven && replicas.controller?.spec?.updateStrategy?.type === 'RollingUpdate'
  if (isUpdated) return { stays, lossReason: changedTemplate }
  if (isDeleted && !stays) return { stays, lossReason: undefined }

  const isSolePod = stays && isOnlyReadyPod(pod, state)
  return { stays, lossReason: missingReference ?? (isSolePod ? blocker : undefined) }
}
