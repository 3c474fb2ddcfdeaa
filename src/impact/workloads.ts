// Groups pods by the object that users know them by, and tells what replaces them.

import { getOrCreate } from '../base/get-or-create.js'
import type { Controller } from '../client/kubernetes-controller.js'
import {
  getApplicationRef,
  getControllerRef,
  isMirrorPod,
  type Pod,
} from '../client/kubernetes-pod.js'
import type { ClusterObjects } from './objects.js'
import type { WorkloadReference } from './report.js'

export type ControllerType =
  | 'replica-set'
  | 'stateful-set'
  | 'daemon-set'
  | 'job'
  | 'custom'
  | 'kubelet'
  | 'none'

export interface Workload {
  reference: WorkloadReference
  controller: ControllerType
  readyReplicas: number
  /** The node that its pod template names, which bypasses the scheduler. */
  nodeName: string | undefined
}

const builtInControllers: Readonly<Record<string, ControllerType>> = {
  'v1 ReplicationController': 'replica-set',
  'apps/v1 ReplicaSet': 'replica-set',
  'apps/v1 StatefulSet': 'stateful-set',
  'apps/v1 DaemonSet': 'daemon-set',
  'batch/v1 Job': 'job',
}

const getControllerType = (pod: Pod): ControllerType => {
  if (isMirrorPod(pod)) return 'kubelet'

  const owner = getControllerRef(pod)
  if (!owner) return 'none'

  return builtInControllers[`${owner.apiVersion} ${owner.kind}`] ?? 'custom'
}

/** The kubelet appends its node to the name of a static pod. Without it, copies are replicas. */
const getReference = (pod: Pod): WorkloadReference => {
  const { kind, metadata } = getApplicationRef(pod)
  const namespace = metadata.namespace ?? ''
  if (!isMirrorPod(pod)) return { kind, namespace, name: metadata.name }

  const suffix = `-${pod.spec?.nodeName}`
  const { name } = pod.metadata
  return {
    kind: 'StaticPod',
    namespace,
    name: name.endsWith(suffix) ? name.slice(0, -suffix.length) : name,
  }
}

export const formatWorkload = ({ kind, namespace, name }: WorkloadReference): string =>
  `${kind} ${namespace}/${name}`

const listNodeNames = (kind: string, controllers: readonly Controller[] = []): [string, string][] =>
  controllers.flatMap(({ metadata: { namespace = '', name }, spec }) => {
    const nodeName = spec?.template?.spec?.nodeName
    return nodeName ? [[formatWorkload({ kind, namespace, name }), nodeName]] : []
  })

export const mapPodsToWorkloads = (
  pods: readonly Pod[],
  readyPods: ReadonlySet<Pod>,
  { deployments, statefulSets }: ClusterObjects,
): Map<Pod, Workload> => {
  const nodeNames = new Map([
    ...listNodeNames('Deployment', deployments),
    ...listNodeNames('StatefulSet', statefulSets),
  ])

  const workloads = new Map<string, Workload>()
  const workloadsByPod = new Map<Pod, Workload>()
  for (const pod of pods) {
    const reference = getReference(pod)
    const controller = getControllerType(pod)
    const name = formatWorkload(reference)

    // An operator's kind can have the name of a built-in one.
    const workload = getOrCreate(workloads, `${controller} ${name}`, () => ({
      reference,
      controller,
      readyReplicas: 0,
      nodeName: controller === 'custom' ? undefined : nodeNames.get(name),
    }))

    if (readyPods.has(pod)) workload.readyReplicas++
    workloadsByPod.set(pod, workload)
  }

  return workloadsByPod
}
