import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import type { LeaseFacts, NodeFacts, PodFacts } from '../model/observed.js'

interface Condition {
  type?: string
  status?: string
  reason?: string
  message?: string
}

interface NodeObject extends KubernetesObject {
  spec?: {
    podCIDR?: string
    podCIDRs?: string[]
    providerID?: string
    unschedulable?: boolean
    taints?: { key: string; effect: string }[]
  }
  status?: {
    conditions?: Condition[]
    addresses?: { type?: string; address?: string }[]
    nodeInfo?: { kubeletVersion?: string }
  }
}

/** Taints that Kubernetes and quorate set for a node in trouble or in maintenance. */
const passingTaint = /^(node\.kubernetes\.io|quorate\.dev)\//

const lack = /^((Disk|Memory|PID)Pressure|NetworkUnavailable)$/

/** Converts Kubernetes objects to facts. Missing fields stay missing. */
export const nodeFactsOf = (object: KubernetesObject): NodeFacts => {
  const { metadata, spec = {}, status = {} } = object as NodeObject
  const ready = status.conditions?.find((condition) => condition.type === 'Ready')
  const zone = metadata.labels?.['topology.kubernetes.io/zone']
  const internalIp = status.addresses?.find((address) => address.type === 'InternalIP')?.address
  const lasting = (spec.taints ?? []).filter(
    ({ key, effect }) => effect !== 'PreferNoSchedule' && !passingTaint.test(key),
  )
  const pressure = (status.conditions ?? []).flatMap(({ type = '', status }) =>
    status === 'True' && lack.test(type) ? [type] : [],
  )

  return {
    name: metadata.name,
    ready: ready?.status === 'True',
    reason: ready
      ? ready.status === 'True'
        ? ''
        : [ready.reason, ready.message].filter(Boolean).join(': ')
      : 'its kubelet has not reported yet',
    ...(zone ? { zone } : {}),
    ...(spec.podCIDR ? { podCidr: spec.podCIDR } : {}),
    ...(spec.podCIDRs?.[1]?.includes(':') ? { ipv6PodCidr: spec.podCIDRs[1] } : {}),
    kubeletVersion: status.nodeInfo?.kubeletVersion ?? '',
    ...(internalIp ? { internalIp } : {}),
    ...(spec.providerID ? { providerId: spec.providerID } : {}),
    unschedulable: spec.unschedulable === true,
    ...(lasting.some(({ effect }) => effect === 'NoExecute') ? { reserved: true } : {}),
    ...(lasting.length > 0 ? { taints: lasting.map(({ key }) => key) } : {}),
    ...(spec.taints?.some(({ key }) => key === 'node.kubernetes.io/out-of-service')
      ? { fenced: true }
      : {}),
    pressure,
  }
}

interface ContainerStatus {
  restartCount?: number
  state?: { waiting?: { reason?: string }; terminated?: { reason?: string } }
}

interface PodObject extends KubernetesObject {
  spec?: { nodeName?: string; containers?: { image?: string }[] }
  status?: {
    phase?: string
    reason?: string
    podIP?: string
    podIPs?: { ip: string }[]
    conditions?: Condition[]
    containerStatuses?: ContainerStatus[]
    initContainerStatuses?: ContainerStatus[]
  }
}

const whyNotReady = (status: NonNullable<PodObject['status']>): string => {
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])]
  const stuck = containers
    .map((container) => container.state?.waiting?.reason ?? container.state?.terminated?.reason)
    .find(Boolean)
  const untrue = status.conditions?.find(
    (condition) => condition.status !== 'True' && condition.reason,
  )

  return stuck ?? status.reason ?? untrue?.reason ?? ''
}

export const podFactsOf = (object: KubernetesObject): PodFacts => {
  const { metadata, spec = {}, status = {} } = object as PodObject
  // A pod that is being deleted may still appear to be ready, but it must not count.
  const leaving = metadata.deletionTimestamp !== undefined
  const ready = !leaving && isReady({ status })
  const ipv6 = status.podIPs?.find(({ ip }) => ip.includes(':'))?.ip
  const reason = leaving ? 'Terminating' : ready ? '' : whyNotReady(status)

  return {
    namespace: metadata.namespace ?? '',
    name: metadata.name,
    ...(spec.nodeName ? { node: spec.nodeName } : {}),
    ready,
    phase: status.phase ?? '',
    ...(reason ? { reason } : {}),
    ...(status.podIP ? { ip: status.podIP } : {}),
    ...(ipv6 ? { ipv6 } : {}),
    restarts: (status.containerStatuses ?? []).reduce(
      (sum, one) => sum + (one.restartCount ?? 0),
      0,
    ),
    images: (spec.containers ?? []).flatMap((container) => container.image ?? []),
    labels: metadata.labels ?? {},
  }
}

interface LeaseObject extends KubernetesObject {
  spec?: {
    holderIdentity?: string
    leaseDurationSeconds?: number
    renewTime?: string
    leaseTransitions?: number
  }
}

/** `nowMs` is this computer's clock. `renewTime` is from the clock of the holder. */
export const leaseFactsOf = (object: KubernetesObject, nowMs: number): LeaseFacts => {
  const { metadata, spec = {} } = object as LeaseObject
  const renewed = Date.parse(spec.renewTime ?? '')
  return {
    name: metadata.name,
    holder: spec.holderIdentity ?? '',
    renewAgeMs: Number.isNaN(renewed) ? Number.MAX_SAFE_INTEGER : nowMs - renewed,
    durationMs: (spec.leaseDurationSeconds ?? 0) * 1000,
    transitions: spec.leaseTransitions ?? 0,
  }
}
