// Finds the pods that their controller would replace with one of another template.

import type { Controller } from '../client/kubernetes-controller.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { isServing, listContainers, type Pod } from '../client/kubernetes-pod.js'
import type { Replicas } from './controllers.js'

const revisionLabel = 'controller-revision-hash'

/** Says why a pod `returnsUnproven`. */
export const changedTemplate = 'it would use a changed template, with which no pod is ready'

const getRevision = ({ metadata }: Pod): string | undefined => metadata.labels?.[revisionLabel]

/** The number at the end of the name of a StatefulSet's pod. */
export const getOrdinal = ({ metadata }: Pod): number => Number(/\d+$/.exec(metadata.name)?.[0])

/** Whether a pod of a DaemonSet or StatefulSet is of its current template. True for other kinds. */
export const hasCurrentTemplate = (workload: KubernetesObject, pod: Pod): boolean => {
  const { kind, metadata, status }: Controller = workload
  if (kind === 'StatefulSet') return getRevision(pod) === status?.updateRevision
  if (kind !== 'DaemonSet') return true

  const generation = metadata.annotations?.['deprecated.daemonset.template.generation']
  return pod.metadata.labels?.['pod-template-generation'] === generation
}

/**
 * Whether a StatefulSet would create this member from its previous template (Kubernetes:
 * newVersionedStatefulSetPod).
 */
export const isBelowPartition = ({ spec = {}, status = {} }: Controller, pod: Pod): boolean => {
  const { type, rollingUpdate } = spec.updateStrategy ?? {}
  if (type !== 'RollingUpdate') return false

  const count = rollingUpdate ? rollingUpdate.partition : status.currentReplicas
  return getOrdinal(pod) < (spec.ordinals?.start ?? 0) + (count ?? 0)
}

/**
 * Whether the replacement of a ready pod would have a template with which no pod is ready. Nothing
 * then shows that it would work.
 */
export const returnsUnproven = (pod: Pod, { controller, pods }: Replicas): boolean => {
  if (!controller) return false

  const { kind, status = {} } = controller
  const readyPods = pods.filter(isServing)

  if (kind === 'StatefulSet') {
    const next = isBelowPartition(controller, pod) ? status.currentRevision : status.updateRevision
    return !readyPods.some((member) => getRevision(member) === next)
  }

  if (kind !== 'DaemonSet') return false

  // After a rollback, pods are up to date although they have the number of an earlier generation.
  const isUpToDate =
    status.observedGeneration === controller.metadata.generation &&
    status.updatedNumberScheduled === status.desiredNumberScheduled
  return !isUpToDate && !readyPods.some((other) => hasCurrentTemplate(controller, other))
}

/** Whether a StatefulSet has yet to finish replacing its members by itself. */
export const isUpdatingMembers = ({ controller, pods }: Replicas): boolean => {
  if (controller?.spec?.updateStrategy?.type !== 'RollingUpdate') return false
  if (controller.status?.observedGeneration !== controller.metadata.generation) return true

  const { currentRevision, updateRevision } = controller.status ?? {}
  const { ordinals, updateStrategy } = controller.spec
  const partition = updateStrategy.rollingUpdate?.partition ?? 0
  if (partition === 0 && currentRevision !== updateRevision) return true

  const firstUpdated = (ordinals?.start ?? 0) + partition
  return pods.some((pod) => getOrdinal(pod) >= firstUpdated && !hasCurrentTemplate(controller, pod))
}

/**
 * A ReplicaSet without a Deployment does not roll out a changed template, and keeps no revisions.
 * The images can also differ because an admission webhook has rewritten those of the pod.
 */
export const returnsWithOtherImages = (pod: Pod, { controller }: Replicas): boolean => {
  const template = controller?.kind === 'ReplicaSet' ? controller.spec?.template : undefined
  const images = listContainers(pod).map(({ image }) => image)

  return (
    template !== undefined && listContainers(template).some(({ image }) => !images.includes(image))
  )
}

/** A StatefulSet as it is when its rollout has ended. */
export const asRolledOut = (controller: Controller): Controller => {
  const { metadata, status = {} } = controller
  const { updateRevision = '' } = status
  const observedGeneration = Number(metadata.generation)

  return {
    ...controller,
    status: { ...status, observedGeneration, currentRevision: updateRevision },
  }
}

/** A member with the latest revision of its StatefulSet. */
export const asUpdated = (pod: Pod, { status }: Controller): Pod => {
  const labels = { ...pod.metadata.labels, [revisionLabel]: status?.updateRevision ?? '' }
  return { ...pod, metadata: { ...pod.metadata, labels } }
}
