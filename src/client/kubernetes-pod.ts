import type { Taint } from './kubernetes-node.js'
import { isReady, type KubernetesObject } from './kubernetes-object.js'
import {
  type LabelSelector,
  matchesLabelSelector,
  matchesNodeSelector,
  type NodeSelector,
} from './kubernetes-selector.js'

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
  name?: string
  image?: string
  command?: string[]
  args?: string[]
  imagePullPolicy?: string
  startupProbe?: Probe
  readinessProbe?: Probe
  livenessProbe?: Probe
  restartPolicy?: string
  resources?: { requests?: Record<string, string> }
  volumeMounts?: { name: string; readOnly?: boolean }[]
  volumeDevices?: { name: string }[]
  ports?: { hostPort?: number; hostIP?: string; protocol?: string }[]
}

export interface PodAffinityTerm {
  labelSelector?: LabelSelector
  namespaces?: string[]
  namespaceSelector?: LabelSelector
  topologyKey: string
}

export interface TopologySpreadConstraint {
  topologyKey: string
  maxSkew: number
  whenUnsatisfiable: string
  labelSelector?: LabelSelector
  matchLabelKeys?: string[]
  minDomains?: number
  nodeAffinityPolicy?: string
  nodeTaintsPolicy?: string
}

export interface Toleration {
  key?: string
  operator?: string
  value?: string
  effect?: string
  tolerationSeconds?: number
}

export interface Pod extends KubernetesObject {
  spec?: {
    nodeName?: string
    nodeSelector?: Record<string, string>
    affinity?: {
      nodeAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector }
      podAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: PodAffinityTerm[] }
      podAntiAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: PodAffinityTerm[] }
    }
    topologySpreadConstraints?: TopologySpreadConstraint[]
    schedulerName?: string
    resourceClaims?: { name: string; resourceClaimName?: string }[]
    overhead?: Record<string, string>
    restartPolicy?: string
    serviceAccountName?: string
    imagePullSecrets?: { name: string }[]
    priority?: number
    preemptionPolicy?: string
    containers?: Container[]
    initContainers?: Container[]
    resources?: { requests?: Record<string, string> }
    terminationGracePeriodSeconds?: number
    tolerations?: Toleration[]
    volumes?: {
      name?: string
      emptyDir?: object
      hostPath?: { path?: string }
      persistentVolumeClaim?: { claimName: string; readOnly?: boolean }
    }[]
  }
  status?: {
    phase?: string
    message?: string
    nominatedNodeName?: string
    startTime?: string
    conditions?: { type: string; status: string; reason?: string; lastTransitionTime?: string }[]
    containerStatuses?: {
      name: string
      containerID?: string
      state?: { running?: { startedAt?: string }; waiting?: { reason?: string } }
    }[]
  }
}

/** The name in the format of kubectl: namespace/name. */
export const podName = ({ metadata }: Pod): string => `${metadata.namespace}/${metadata.name}`

export const getPodPath = ({ metadata }: KubernetesObject): string =>
  `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`

export const getControllerRef = ({ metadata }: KubernetesObject): OwnerReference | undefined =>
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

/** The PersistentVolumeClaims of a pod, as namespace/name. */
export const listVolumeClaims = ({ metadata, spec }: Pod): string[] =>
  (spec?.volumes ?? [])
    .flatMap((volume) => volume.persistentVolumeClaim ?? [])
    .map(({ claimName }) => `${metadata.namespace}/${claimName}`)

export const getGracePeriodMs = ({ spec }: Pod): number =>
  (spec?.terminationGracePeriodSeconds ?? 0) * 1000

export const getPriority = ({ spec }: Pod): number => spec?.priority ?? 0

/**
 * A pod's first toleration of a taint. An empty key or effect in a toleration is a wildcard.
 * Operators that compare numbers count as a match.
 */
export const findToleration = ({ spec }: Pod, taint: Taint): Toleration | undefined =>
  spec?.tolerations?.find(({ key, operator, value = '', effect }) => {
    if (key && key !== taint.key) return false
    if (effect && effect !== taint.effect) return false

    const comparesValue = !operator || operator === 'Equal'
    return !comparesValue || value === (taint.value ?? '')
  })

export const tolerates = (pod: Pod, taint: Taint): boolean =>
  findToleration(pod, taint) !== undefined

/** Whether the nodeSelector and the required node affinity of a pod allow the node. */
export const isNodeSelected = (node: KubernetesObject, { spec }: Pod): boolean =>
  matchesLabelSelector({ matchLabels: spec?.nodeSelector ?? {} }, node.metadata.labels) &&
  matchesNodeSelector(
    spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    node,
  )

export const isFinished = ({ status }: Pod): boolean =>
  ['Succeeded', 'Failed'].includes(status?.phase ?? '')

export const isPodTerminating = ({ metadata }: Pod): boolean =>
  metadata.deletionTimestamp !== undefined

export const isServing = (pod: Pod): boolean => isReady(pod) && !isPodTerminating(pod)

export const listContainers = ({ spec }: Pod): Container[] => [
  ...(spec?.initContainers ?? []),
  ...(spec?.containers ?? []),
]

export const isMirrorPod = ({
  metadata,
}: {
  metadata: { annotations?: Record<string, string> | undefined }
}): boolean => metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined

/** False for a pod that finishes by itself, as in a Job, and for a static pod. */
export const isLongRunning = (pod: Pod): boolean =>
  (pod.spec?.restartPolicy ?? 'Always') === 'Always' && !isMirrorPod(pod)
