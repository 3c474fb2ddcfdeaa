// The objects that limit the disruptions and the resources of pods.

import type { KubernetesObject } from '../model/kubernetes-object.js'
import type { Quantities } from './kubernetes-container.js'
import type { LabelSelector } from './kubernetes-selector.js'

export interface PodDisruptionBudget extends KubernetesObject {
  spec?: {
    selector?: LabelSelector | null
    minAvailable?: number | string
    maxUnavailable?: number | string
    unhealthyPodEvictionPolicy?: string
  }
  status?: {
    observedGeneration?: number
    expectedPods: number
    desiredHealthy: number
    currentHealthy: number
    disruptionsAllowed: number
  }
}

export interface ResourceQuota extends KubernetesObject {
  status?: { hard?: Quantities; used?: Quantities }
}

export interface LimitRange extends KubernetesObject {
  spec?: { limits: { min?: Quantities; max?: Quantities }[] | null }
}
