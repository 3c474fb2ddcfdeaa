import type { KubernetesObject } from './kubernetes-object.js'

export interface Lease extends KubernetesObject {
  spec?: {
    holderIdentity?: string
    renewTime?: string
    acquireTime?: string
    leaseDurationSeconds?: number
    leaseTransitions?: number
  }
}

export const getLeasesPath = (namespace: string): string =>
  `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`

export const nodeLeasesPath = getLeasesPath('kube-node-lease')

/** A kubelet renews its Lease four times per duration. */
export const getNodeRenewIntervalMs = ({ spec }: Lease): number =>
  ((spec?.leaseDurationSeconds ?? 40) * 1000) / 4

/** Kubernetes components name the holder of their Lease `<host name>_<uuid>`. */
export const getHolderHostname = (holder: string): string => holder.split('_')[0] ?? ''

/** Formats a time as a Kubernetes MicroTime, as the times of a Lease are. */
export const formatMicroTime = (time: Date): string => time.toISOString().replace('Z', '000Z')
