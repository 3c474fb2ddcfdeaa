// The built-in controllers of pods, from the API groups apps and batch.

import type { Condition, KubernetesObject } from '../model/kubernetes-object.js'
import type { PodTemplateSpec } from './kubernetes-pod-spec.js'
import type { LabelSelector } from './kubernetes-selector.js'
import type { PersistentVolumeClaim } from './kubernetes-storage.js'

interface RollingUpdate {
  maxSurge?: number | string
  maxUnavailable?: number | string
}

export interface Deployment extends KubernetesObject {
  spec?: {
    selector: LabelSelector
    template: PodTemplateSpec
    replicas?: number
    minReadySeconds?: number
    progressDeadlineSeconds?: number
    paused?: boolean
    strategy?: { type?: string; rollingUpdate?: RollingUpdate }
  }
  status?: {
    observedGeneration?: number
    replicas?: number
    updatedReplicas?: number
    readyReplicas?: number
    conditions?: Condition[]
  }
}

export interface StatefulSet extends KubernetesObject {
  spec?: {
    template: PodTemplateSpec
    updateStrategy?: { type?: string; rollingUpdate?: { partition?: number } }
    podManagementPolicy?: string
    ordinals?: { start?: number }
    volumeClaimTemplates?: PersistentVolumeClaim[]
  }
  status?: { currentReplicas?: number; currentRevision?: string; updateRevision?: string }
}

export interface DaemonSet extends KubernetesObject {
  spec?: {
    template: PodTemplateSpec
    updateStrategy?: { type?: string; rollingUpdate?: RollingUpdate }
  }
  status?: {
    observedGeneration?: number
    desiredNumberScheduled: number
    updatedNumberScheduled?: number
    numberReady: number
  }
}

export interface PodFailurePolicyRule {
  action: string
  onExitCodes?: { operator: 'In' | 'NotIn'; values: number[] }
  onPodConditions?: { type: string; status?: string }[]
}

export interface Job extends KubernetesObject {
  spec?: {
    template: PodTemplateSpec
    suspend?: boolean
    backoffLimit?: number
    backoffLimitPerIndex?: number
    podFailurePolicy?: { rules: PodFailurePolicyRule[] }
  }
  status?: { failed?: number }
}

export interface CronJob extends KubernetesObject {
  spec?: { jobTemplate: Pick<Job, 'spec'> }
}

type FieldsOfAllKinds<Part extends 'spec' | 'status'> = Partial<
  Deployment[Part] & StatefulSet[Part] & DaemonSet[Part] & Job[Part]
>

/**
 * A controller of any kind, including ReplicaSet and ReplicationController. Each kind has only some
 * of these fields.
 */
export interface Controller extends KubernetesObject {
  spec?: NonNullable<FieldsOfAllKinds<'spec'>> & Partial<CronJob['spec']>
  status?: NonNullable<FieldsOfAllKinds<'status'>>
}

/** The subresource `scale` of a controller. */
export interface Scale extends KubernetesObject {
  spec?: { replicas?: number }
}
