// The custom resources of MetalLB.

import type { KubernetesObject } from '../model/kubernetes-object.js'

export interface IpAddressPool extends KubernetesObject {
  spec?: { addresses: string[] }
}

/** Says which node announces the address of a Service. */
export interface ServiceL2Status extends KubernetesObject {
  status?: { node?: string; serviceName?: string; serviceNamespace?: string }
}
