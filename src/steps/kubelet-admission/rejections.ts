// A kubelet that starts treats the pods of its node as new, and terminates those that it would not
// admit now. This file predicts which (Kubernetes: pkg/kubelet/lifecycle/predicate.go).

import { parseMilliValue, toMebibytes } from '../../base/quantity.js'
import type { Node } from '../../client/kubernetes-node.js'
import {
  isFinished,
  isMirrorPod,
  isPodTerminating,
  type Pod,
  tolerates,
} from '../../client/kubernetes-pod.js'
import { getPodRequests } from '../../client/kubernetes-pod-requests.js'
import { matchesNodeSelector } from '../../client/kubernetes-selector.js'
import { formatTaint } from '../../model/node.js'
import { probeNamespace } from '../../render/probe.js'
import type { Eviction } from '../node-losses.js'
import { type KubeletSettings, predictAllocatable } from './allocatable.js'

/** From this priority on, the kubelet terminates other pods to make room. */
const criticalPriority = 2_000_000_000

const safeSysctls = [
  'kernel.shm_rmid_forced',
  'net.ipv4.ip_local_port_range',
  'net.ipv4.ip_local_reserved_ports',
  'net.ipv4.ip_unprivileged_port_start',
  'net.ipv4.ping_group_range',
  'net.ipv4.tcp_fin_timeout',
  'net.ipv4.tcp_keepalive_*',
  'net.ipv4.tcp_notsent_lowat',
  'net.ipv4.tcp_rmem',
  'net.ipv4.tcp_slow_start_after_idle',
  'net.ipv4.tcp_syncookies',
  'net.ipv4.tcp_wmem',
]

const findNodeMismatch = (pod: Pod, node: Node): string | undefined => {
  const { nodeSelector = {}, affinity } = pod.spec ?? {}
  const label = Object.entries(nodeSelector).find(
    ([key, value]) => node.metadata.labels?.[key] !== value,
  )
  if (label) return `its nodeSelector needs the label ${label.join('=')}`

  const required = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution
  if (!matchesNodeSelector(required, node)) return 'its node affinity does not select the node'

  const taint = node.spec?.taints?.find(
    (candidate) => candidate.effect === 'NoExecute' && !tolerates(pod, candidate),
  )
  return taint && `it does not tolerate the taint ${formatTaint(taint)}`
}

const matchesSysctl = (pattern: string, name: string): boolean => {
  const [dottedPattern, dottedName] = [pattern.replaceAll('/', '.'), name.replaceAll('/', '.')]
  if (pattern.endsWith('*')) return dottedName.startsWith(dottedPattern.slice(0, -1))
  return dottedName === dottedPattern
}

const findForbiddenSysctl = (pod: Pod, { config, flags }: KubeletSettings): string | undefined => {
  const unsafeSysctls = flags['allowed-unsafe-sysctls'] ?? config.allowedUnsafeSysctls ?? ''
  const patterns = [...safeSysctls, ...String(unsafeSysctls).split(',')]
  const { securityContext } = pod.spec ?? {}

  const sysctl = securityContext?.sysctls?.find(
    ({ name }) => !patterns.some((pattern) => matchesSysctl(pattern, name)),
  )
  return sysctl && `allowedUnsafeSysctls does not include ${sysctl.name}`
}

const isApplicationPod = (pod: Pod): boolean =>
  !isMirrorPod(pod) && pod.metadata.namespace !== probeNamespace

/** The oldest pod is admitted first. quorate's own pods must keep their room, too. */
const sortForAdmission = (pods: readonly Pod[]): Pod[] => {
  const getKey = (pod: Pod): string => {
    if (!isApplicationPod(pod)) return ''

    const rank = (pod.spec?.priority ?? 0) >= criticalPriority ? 0 : 1
    return `${rank} ${pod.metadata.creationTimestamp}`
  }

  return [...pods].sort((a, b) => getKey(a).localeCompare(getKey(b)))
}

const describeShortage = (resource: string, amount: number): string => {
  if (resource === 'pods') return `maxPods becomes ${amount / 1000}`

  const quantity = resource === 'cpu' ? `${amount}m` : `${toMebibytes(amount / 1000)}Mi`
  return `the allocatable ${resource} shrinks to ${quantity}, less than the pods request`
}

/** Returns a function that reserves the requests of one pod, or tells why they do not fit. */
const createAllocator = (
  node: Node,
  settings: KubeletSettings | undefined,
): ((pod: Pod) => string | undefined) => {
  const shrinkingResources = [...(settings ? predictAllocatable(node, settings) : [])]
    .filter(([name, amount]) => amount < parseMilliValue(node.status?.allocatable?.[name]))
    .map(([name, amount]) => ({ name, amount, free: amount }))

  return (pod) => {
    const getRequest = (name: string): number => getPodRequests(pod).get(name) ?? 0
    const shortage = shrinkingResources.find(({ name, free }) => getRequest(name) > free)
    if (shortage) return describeShortage(shortage.name, shortage.amount)

    for (const resource of shrinkingResources) resource.free -= getRequest(resource.name)
    return undefined
  }
}

/** The pods of `node` that its kubelet rejects when it starts, with `newSettings` if any. */
export const predictRejections = (
  node: Node,
  pods: readonly Pod[],
  newSettings?: KubeletSettings,
): Eviction[] => {
  const activePods = pods.filter((pod) => !isFinished(pod) && !isPodTerminating(pod))
  const allocate = createAllocator(node, newSettings)

  return sortForAdmission(activePods).flatMap((pod) => {
    const mismatch = isMirrorPod(pod) ? undefined : findNodeMismatch(pod, node)
    const forbiddenSysctl = newSettings && findForbiddenSysctl(pod, newSettings)
    const reason = mismatch ?? forbiddenSysctl ?? allocate(pod)
    if (!reason || !isApplicationPod(pod)) return []

    const cause = `a restarted kubelet rejects the pod, because ${reason}`
    return [{ pod, node: node.metadata.name, cause }]
  })
}
