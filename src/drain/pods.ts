import type { KubernetesObject } from '../client/kubernetes-object.js'
import { type ApiAccess, type NodeClient, queryApiServer } from './access.js'
import type { Taint } from './cordon.js'
import type { LabelSelector, NodeSelector } from './selectors.js'

export interface OwnerReference {
  apiVersion: string
  kind: string
  name: string
  controller?: boolean
}

export interface Container {
  restartPolicy?: string
  resources?: { requests?: Record<string, string> }
  ports?: { hostPort?: number; hostIP?: string; protocol?: string }[]
}

export interface PodAffinityTerm {
  labelSelector?: LabelSelector
  namespaces?: string[]
  namespaceSelector?: LabelSelector
  topologyKey: string
}

export interface Pod extends KubernetesObject {
  spec?: {
    nodeName?: string
    nodeSelector?: Record<string, string>
    affinity?: {
      nodeAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector }
      podAntiAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: PodAffinityTerm[] }
    }
    priority?: number
    preemptionPolicy?: string
    containers?: Container[]
    initContainers?: Container[]
    resources?: { requests?: Record<string, string> }
    terminationGracePeriodSeconds?: number
    tolerations?: { key?: string; operator?: string; value?: string; effect?: string }[]
    volumes?: { persistentVolumeClaim?: { claimName: string } }[]
  }
  status?: { phase?: string; conditions?: { type: string; status: string }[] }
}

/** The name in the format of kubectl: namespace/name. */
export const podName = ({ metadata }: Pod): string => `${metadata.namespace}/${metadata.name}`

export const getControllerRef = ({ metadata }: Pod): OwnerReference | undefined =>
  ((metadata.ownerReferences ?? []) as OwnerReference[]).find((owner) => owner.controller)

export const isStandalone = (pod: Pod): boolean => getControllerRef(pod) === undefined

/**
 * The object that users know the pod by, as `Kind namespace/name`. A Deployment names its
 * ReplicaSets after the hash of their template.
 */
export const getApplicationName = (pod: Pod): string => {
  const { namespace, labels } = pod.metadata
  const { kind, name } = getControllerRef(pod) ?? { kind: 'Pod', name: pod.metadata.name }
  const suffix = `-${labels?.['pod-template-hash']}`
  if (kind === 'ReplicaSet' && name.endsWith(suffix)) {
    return `Deployment ${namespace}/${name.slice(0, -suffix.length)}`
  }

  return `${kind} ${namespace}/${name}`
}

/** The application name of the CoreDNS pods. */
export const corednsName = 'Deployment kube-system/coredns'

/** The PersistentVolumeClaims of a pod, as namespace/name. */
export const listVolumeClaims = ({ metadata, spec }: Pod): string[] =>
  (spec?.volumes ?? [])
    .flatMap((volume) => volume.persistentVolumeClaim ?? [])
    .map(({ claimName }) => `${metadata.namespace}/${claimName}`)

export const getGracePeriodMs = ({ spec }: Pod): number =>
  (spec?.terminationGracePeriodSeconds ?? 0) * 1000

/**
 * Whether a pod tolerates a taint. An empty key or effect in a toleration is a wildcard. Operators
 * that compare numbers count as a match.
 */
export const tolerates = ({ spec }: Pod, taint: Taint): boolean =>
  (spec?.tolerations ?? []).some(({ key, operator, value = '', effect }) => {
    if (key && key !== taint.key) return false
    if (effect && effect !== taint.effect) return false

    const comparesValue = !operator || operator === 'Equal'
    return !comparesValue || value === (taint.value ?? '')
  })

export const isFinished = ({ status }: Pod): boolean =>
  ['Succeeded', 'Failed'].includes(status?.phase ?? '')

export const isPodTerminating = ({ metadata }: Pod): boolean =>
  metadata.deletionTimestamp !== undefined

/** Whether the pod can be evicted regardless of its budget (Kubernetes: canIgnorePDB). */
export const canIgnoreBudget = ({ status }: Pod): boolean =>
  ['Pending', 'Succeeded', 'Failed'].includes(status?.phase ?? '')

/**
 * Whether a drain has to move the pod. A DaemonSet would recreate its pod on the same node, a
 * mirror pod only represents a static pod, and a finished pod no longer runs.
 */
export const isMovable = (pod: Pod): boolean =>
  pod.metadata.annotations?.['kubernetes.io/config.mirror'] === undefined &&
  getControllerRef(pod)?.kind !== 'DaemonSet' &&
  !isFinished(pod)

export const listPodsOnNode = async (client: NodeClient, node: string): Promise<Pod[]> =>
  (await client.list<Pod>('/api/v1/pods', { fieldSelector: `spec.nodeName=${node}` })).items

/** Deletes pods without the eviction API. Skips those that are already terminating. */
export const deletePodsInSequence = async (
  access: ApiAccess,
  pods: readonly Pod[],
): Promise<void> => {
  for (const pod of pods) {
    if (isPodTerminating(pod)) continue

    const path = `/api/v1/namespaces/${pod.metadata.namespace}/pods/${pod.metadata.name}`
    await queryApiServer(access, (client) => client.delete(path))
  }
}
