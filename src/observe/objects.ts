// Reduces Kubernetes Nodes, Pods and Leases to the facts that health checks read.

import { toPlainLine } from '../base/plain-line.js'
import type { Lease } from '../client/kubernetes-lease.js'
import { type Node, outOfServiceKey } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import type { Pod, PodStatus } from '../client/kubernetes-pod.js'
import type { Condition } from '../model/kubernetes-object.js'
import type { LeaseFacts, NodeFacts, PodFacts } from '../model/observed.js'

/** Taints that Kubernetes and quorate set while a node is unhealthy or in maintenance. */
const transientTaint = /^(node\.kubernetes\.io|quorate\.dev)\//

const pressureCondition = /^((Disk|Memory|PID)Pressure|NetworkUnavailable)$/

const getNodeNotReadyReason = (readyCondition: Condition | undefined): string => {
  if (!readyCondition) return 'its kubelet has not reported yet'
  if (readyCondition.status === 'True') return ''

  return toPlainLine([readyCondition.reason, readyCondition.message].filter(Boolean).join(': '))
}

/** Extracts the facts that checks need from a Node. Missing fields stay missing. */
export const toNodeFacts = (object: Node): NodeFacts => {
  const { metadata, spec = {}, status = {} } = object
  const readyCondition = status.conditions?.find((condition) => condition.type === 'Ready')
  const zone = metadata.labels?.['topology.kubernetes.io/zone']
  const internalIp = status.addresses?.find((address) => address.type === 'InternalIP')?.address

  const permanentTaints = (spec.taints ?? []).filter(
    ({ key, effect }) => effect !== 'PreferNoSchedule' && !transientTaint.test(key),
  )
  const isFenced = spec.taints?.some(({ key }) => key === outOfServiceKey)
  const pressure = (status.conditions ?? []).filter(
    ({ type = '', status }) => status === 'True' && pressureCondition.test(type),
  )
  const messages = pressure.flatMap(({ type, message }) =>
    message ? [[type, toPlainLine(message)]] : [],
  )

  return {
    name: metadata.name,
    ready: readyCondition?.status === 'True',
    reason: getNodeNotReadyReason(readyCondition),
    ...(zone ? { zone } : {}),
    ...(spec.podCIDR ? { podCidr: spec.podCIDR } : {}),
    ...(spec.podCIDRs?.[1]?.includes(':') ? { ipv6PodCidr: spec.podCIDRs[1] } : {}),
    kubeletVersion: status.nodeInfo?.kubeletVersion ?? '',
    ...(internalIp ? { internalIp } : {}),
    ...(spec.providerID ? { providerId: spec.providerID } : {}),
    unschedulable: spec.unschedulable === true,
    ...(permanentTaints.some(({ effect }) => effect === 'NoExecute') ? { reserved: true } : {}),
    ...(permanentTaints.length > 0 ? { taints: permanentTaints.map(({ key }) => key) } : {}),
    ...(isFenced ? { fenced: true } : {}),
    pressure: pressure.map(({ type = '' }) => type),
    ...(messages.length > 0 ? { pressureMessages: Object.fromEntries(messages) } : {}),
  }
}

const getPodNotReadyReason = (status: PodStatus): string => {
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])]
  const containerReason = containers
    .map((container) => container.state?.waiting?.reason ?? container.state?.terminated?.reason)
    .find(Boolean)
  const failedCondition = status.conditions?.find(
    (condition) => condition.status !== 'True' && condition.reason,
  )

  return containerReason ?? status.reason ?? failedCondition?.reason ?? ''
}

export const toPodFacts = (object: Pod): PodFacts => {
  const { metadata, spec = {}, status = {} } = object

  // A pod that is being deleted may still appear to be ready, but it must not count.
  const isTerminating = metadata.deletionTimestamp !== undefined
  const ready = !isTerminating && isReady({ status })
  const ipv6 = status.podIPs?.find(({ ip }) => ip.includes(':'))?.ip

  let reason = ''
  if (isTerminating) reason = 'Terminating'
  else if (!ready) reason = getPodNotReadyReason(status)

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
      (sum, container) => sum + (container.restartCount ?? 0),
      0,
    ),
    images: (spec.containers ?? []).flatMap((container) => container.image ?? []),
    labels: metadata.labels ?? {},
  }
}

/** `nowMs` is this computer's clock. `renewTime` is from the clock of the holder. */
export const toLeaseFacts = (object: Lease, nowMs: number): LeaseFacts => {
  const { metadata, spec = {} } = object
  const renewedAtMs = Date.parse(spec.renewTime ?? '')
  return {
    name: metadata.name,
    holder: spec.holderIdentity ?? '',
    renewAgeMs: Number.isNaN(renewedAtMs) ? Number.MAX_SAFE_INTEGER : nowMs - renewedAtMs,
    durationMs: (spec.leaseDurationSeconds ?? 0) * 1000,
    transitions: spec.leaseTransitions ?? 0,
  }
}
