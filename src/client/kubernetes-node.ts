import type { Condition } from '../model/kubernetes-object.js'
import type { Quantities } from './kubernetes-container.js'
import type { KubernetesObject } from './kubernetes-object.js'

export interface Taint {
  key: string
  value?: string
  effect: string
  timeAdded?: string
}

export interface Node extends KubernetesObject {
  spec?: {
    unschedulable?: boolean
    taints?: Taint[]
    podCIDR?: string
    podCIDRs?: string[]
    providerID?: string
  }
  status?: {
    capacity?: Quantities
    allocatable?: Quantities
    conditions?: (Condition & { lastHeartbeatTime?: string })[]
    addresses?: { type: string; address: string }[]
    nodeInfo?: { bootID: string; kubeletVersion: string }
  }
}

/** Kubernetes treats a cordon as this taint, so a pod can tolerate it. */
export const cordonTaint: Taint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }

/** The key of the taint that declares a node to be off. */
export const outOfServiceKey = 'node.kubernetes.io/out-of-service'

/** Whether the kubelet stopped reporting, so that it cannot confirm that a pod has terminated. */
export const isNodeUnreachable = ({ status }: Node): boolean =>
  status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'Unknown'

/** Whether the kubelet has ever reported. If it is late, the node controller adds the condition. */
export const hasRegistered = ({ status }: Node): boolean =>
  status?.conditions?.some(
    ({ type, reason }) => type === 'Ready' && reason !== 'NodeStatusNeverUpdated',
  ) === true

export const isCordoned = ({ spec }: Node): boolean => spec?.unschedulable === true

export const hostnameLabel = 'kubernetes.io/hostname'
export const zoneLabel = 'topology.kubernetes.io/zone'

/** The current label, and the deprecated one that old nodes and volumes may have instead. */
export const zoneLabels: readonly string[] = [zoneLabel, 'failure-domain.beta.kubernetes.io/zone']

export const getNodeZone = ({ metadata }: Node): string | undefined =>
  zoneLabels.map((label) => metadata.labels?.[label]).find(Boolean)
