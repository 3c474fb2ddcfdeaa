import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import { type ApiAccess, type NodeClient, queryApiServer } from './access.js'
import type { Taint } from './cordon.js'
import type { LabelSelector, NodeSelector } from './selectors.js'

export interface OwnerReference {
  apiVersion: string
  kind: string
  name: string
  controller?: boolean
}

interface Probe {
  initialDelaySeconds?: number
  periodSeconds?: number
  successThreshold?: number
  failureThreshold?: number
}

export interface Container {
  image?: string
  imagePullPolicy?: string
  startupProbe?: Probe
  readinessProbe?: Probe
  livenessProbe?: Probe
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
    restartPolicy?: string
    serviceAccountName?: string
    imagePullSecrets?: { name: string }[]
    priority?: number
    preemptionPolicy?: string
    containers?: Container[]
    initContainers?: Container[]
    resources?: { requests?: Record<string, string> }
    terminationGracePeriodSeconds?: number
    tolerations?: { key?: string; operator?: string; value?: string; effect?: string }[]
    volumes?: { name?: string; emptyDir?: object; persistentVolumeClaim?: { claimName: string } }[]
  }
  status?: {
    phase?: string
    message?: string
    nominatedNodeName?: string
    conditions?: { type: string; status: string; lastTransitionTime?: string }[]
    containerStatuses?: {
      name: string
      state?: { running?: { startedAt?: string }; waiting?: { reason?: string } }
    }[]
  }
}

/** The name in the format of kubectl: namespace/name. */
export const podName = ({ metadata }: Pod): string => `${metadata.namespace}/${metadata.name}`

export const getControllerRef = ({ metadata }: Pod): OwnerReference | undefined =>
  ((metadata.ownerReferences ?? []) as OwnerReference[]).find((owner) => owner.controller)

export const isStandalone = (pod: Pod): boolean => getControllerRef(pod) === undefined

/**
 * The object that users know the pod by. A Deployment names its ReplicaSets after the hash of their
 * template.
 */
export const getApplicationRef = (pod: Pod): KubernetesObject => {
  const { namespace = 'default', labels } = pod.metadata
  const self = { apiVersion: 'v1', kind: 'Pod', name: pod.metadata.name }
  const { apiVersion, kind, name } = getControllerRef(pod) ?? self

  const suffix = `-${labels?.['pod-template-hash']}`
  if (kind === 'ReplicaSet' && name.endsWith(suffix)) {
    const metadata = { namespace, name: name.slice(0, -suffix.length) }
    return { apiVersion, kind: 'Deployment', metadata }
  }

  return { apiVersion, kind, metadata: { namespace, name } }
}

/** The application of a pod, as `Kind namespace/name`. */
export const getApplicationName = (pod: Pod): string => {
  const { kind, metadata } = getApplicationRef(pod)
  return `${kind} ${metadata.namespace}/${metadata.name}`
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

export const isServing = (pod: Pod): boolean => isReady(pod) && !isPodTerminating(pod)

export const listContainers = ({ spec }: Pod): Container[] => [
  ...(spec?.initContainers ?? []),
  ...(spec?.containers ?? []),
]

export const isMirrorPod = ({ metadata }: Pod): boolean =>
  metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined

/** False for a pod that finishes by itself, as in a Job, and for a static pod. */
export const isLongRunning = (pod: Pod): boolean =>
  (pod.spec?.restartPolicy ?? 'Always') === 'Always' && !isMirrorPod(pod)

/** Marks the pods with which quorate tests whether a node can pull an image. */
export const pullTestLabel = 'quorate.dev/pull-test'

/** Whether the pod can be evicted regardless of its budget (Kubernetes: canIgnorePDB). */
export const canIgnoreBudget = ({ status }: Pod): boolean =>
  ['Pending', 'Succeeded', 'Failed'].includes(status?.phase ?? '')

/**
 * Whether a drain has to move the pod. A DaemonSet would recreate its pod on the same node, a
 * mirror pod only represents a static pod, and a finished pod no longer runs.
 */
export const isMovable = (pod: Pod): boolean =>
  !isMirrorPod(pod) &&
  pod.metadata.labels?.[pullTestLabel] === undefined &&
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
