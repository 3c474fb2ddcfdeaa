// The specification of a pod, which the templates of controllers have too.

import type { ObjectMeta } from '../model/kubernetes-object.js'
import type {
  ConfigReference,
  Container,
  Quantities,
  ResourceRequirements,
  SecurityContext,
} from './kubernetes-container.js'
import type { LabelSelector, NodeSelector } from './kubernetes-selector.js'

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

export interface Volume {
  name: string
  emptyDir?: object
  ephemeral?: object
  hostPath?: { path: string }
  image?: { reference?: string }
  persistentVolumeClaim?: { claimName: string; readOnly?: boolean }
  configMap?: ConfigReference
  secret?: Pick<ConfigReference, 'optional' | 'items'> & { secretName?: string }
  projected?: { sources?: { configMap?: ConfigReference; secret?: ConfigReference }[] }
}

export interface PodSpec {
  /** Required in the API, but absent from the pods that quorate only simulates. */
  containers?: Container[]
  initContainers?: Container[]
  volumes?: Volume[]
  imagePullSecrets?: { name?: string }[]
  serviceAccountName?: string
  restartPolicy?: string
  terminationGracePeriodSeconds?: number

  dnsPolicy?: string
  dnsConfig?: { nameservers?: string[] }
  hostNetwork?: boolean
  hostPID?: boolean
  hostIPC?: boolean
  securityContext?: SecurityContext

  nodeName?: string
  nodeSelector?: Record<string, string>
  affinity?: {
    nodeAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector }
    podAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: PodAffinityTerm[] }
    podAntiAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: PodAffinityTerm[] }
  }
  topologySpreadConstraints?: TopologySpreadConstraint[]
  tolerations?: Toleration[]
  schedulerName?: string
  priority?: number
  preemptionPolicy?: string

  resources?: ResourceRequirements
  resourceClaims?: { name: string; resourceClaimName?: string }[]
  overhead?: Quantities
}

/** A pod also has this type. */
export interface PodTemplateSpec {
  metadata?: Partial<ObjectMeta>
  spec?: PodSpec
}
