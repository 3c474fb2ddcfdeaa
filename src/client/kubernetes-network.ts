// Services, their endpoints, and the policies for the traffic of pods.

import type { KubernetesObject } from '../model/kubernetes-object.js'
import type { LabelSelector } from './kubernetes-selector.js'

export interface ServiceSpec {
  type?: string
  selector?: Record<string, string>
  clusterIP?: string
  clusterIPs?: string[]
  externalIPs?: string[]
  ports?: { port: number; nodePort?: number; protocol?: string }[]
  healthCheckNodePort?: number
  externalTrafficPolicy?: string
  internalTrafficPolicy?: string
}

export interface Service extends KubernetesObject {
  spec?: ServiceSpec
  status?: { loadBalancer?: { ingress?: { ip?: string }[] } }
}

export interface Endpoint {
  addresses: string[]
  conditions?: { ready?: boolean }
  nodeName?: string
  targetRef?: { name?: string }
}

export interface EndpointSlice extends KubernetesObject {
  addressType?: string
  ports?: { name?: string; protocol?: string }[] | null
  endpoints?: Endpoint[] | null
}

export interface NetworkPolicy extends KubernetesObject {
  spec?: {
    podSelector?: LabelSelector
    policyTypes?: string[]
    ingress?: object[]
    egress?: object[]
  }
}
