// The replica count and placement of CoreDNS, chosen so that DNS survives the loss of a node.

import { type Cluster, controlPlanes, type MachineSpec, nodes } from '../model/cluster.js'
import {
  type DeclaredTaint,
  hasCloudProvider,
  hasCoredns,
  listBlockingTaints,
  uninitializedTaint,
} from '../model/node.js'
import { controlPlaneTaint } from './kubeadm.js'

export const dnsLabels: Readonly<Record<string, string>> = { 'k8s-app': 'kube-dns' }

/**
 * Number of replicas: at least two if there are two nodes, and one more for every 16 nodes, like
 * the common autoscaler.
 */
export const dnsReplicas = (nodeCount: number): number =>
  Math.max(Math.min(2, nodeCount), Math.ceil(nodeCount / 16))

/** The replica count from the cluster file, raised if the number of nodes calls for more. */
export const desiredDnsReplicas = (cluster: Cluster): number =>
  Math.max(cluster.dns.replicas, dnsReplicas(nodes(cluster).length))

const isUntainted = (machine: MachineSpec): boolean => listBlockingTaints(machine).length === 0

/**
 * The taints that CoreDNS tolerates besides kubeadm's. A cloud controller may need DNS to start. If
 * the file taints every node, DNS must still run somewhere.
 */
export const dnsTolerations = (cluster: Cluster): DeclaredTaint[] => {
  const taints = [
    ...(hasCloudProvider(cluster) ? [uninitializedTaint] : []),
    ...(nodes(cluster).some(isUntainted) ? [] : nodes(cluster).flatMap(listBlockingTaints)),
  ]

  return [...new Map(taints.map((taint) => [JSON.stringify(taint), taint])).values()]
}

/**
 * The nodes that CoreDNS prefers: those without a control plane and without a taint in the file.
 */
export const dnsWorkers = (cluster: Cluster): MachineSpec[] =>
  nodes(cluster).filter(
    (machine) => !machine.roles.includes('control-plane') && isUntainted(machine),
  )

/**
 * CoreDNS avoids control planes if there are at least two workers. While all control planes are
 * down, nothing removes a replica on one of them from the Service, so its share of the queries
 * would fail.
 */
export const prefersDnsOnWorkers = (cluster: Cluster): boolean =>
  hasCoredns(cluster) && !cluster.observed && dnsWorkers(cluster).length >= 2

/** Whether all replicas may run on one node: if no worker accepts them, only one node is left. */
export const dnsMayShareNode = (cluster: Cluster): boolean =>
  prefersDnsOnWorkers(cluster) && controlPlanes(cluster).filter(isUntainted).length === 1

/** The most replicas on a node while another node has none. Undefined if there is no such limit. */
export const maxDnsReplicasPerNode = (cluster: Cluster): number | undefined => {
  const replicas = desiredDnsReplicas(cluster)
  if (prefersDnsOnWorkers(cluster)) return Math.ceil(replicas / dnsWorkers(cluster).length)

  const eligibleNodes = nodes(cluster).filter(isUntainted).length || nodes(cluster).length
  return eligibleNodes >= replicas ? 1 : undefined
}

/**
 * Only a preference. With a required affinity, CoreDNS would preempt applications on full workers,
 * and would not run at all if they are tainted. It is stated twice, because a single preference
 * scores no higher in the scheduler than the spread over zones.
 */
export const workerAffinity = {
  nodeAffinity: {
    preferredDuringSchedulingIgnoredDuringExecution: [
      {
        weight: 100,
        preference: {
          matchExpressions: [{ key: controlPlaneTaint.key, operator: 'DoesNotExist' }],
        },
      },
    ],
  },
  podAntiAffinity: {
    preferredDuringSchedulingIgnoredDuringExecution: [
      {
        weight: 100,
        podAffinityTerm: {
          labelSelector: { matchLabels: { tier: 'control-plane' } },
          topologyKey: 'kubernetes.io/hostname',
        },
      },
    ],
  },
}

/** Required if there are enough nodes. Otherwise the loss of a single node could stop DNS. */
const spreadOverNodes = (cluster: Cluster): object => {
  const topologyKey = 'kubernetes.io/hostname'
  const maxSkew = maxDnsReplicasPerNode(cluster)
  if (maxSkew === undefined) return { maxSkew: 1, topologyKey, whenUnsatisfiable: 'ScheduleAnyway' }

  const required = { maxSkew, topologyKey, whenUnsatisfiable: 'DoNotSchedule' }
  if (dnsMayShareNode(cluster)) return { ...required, nodeTaintsPolicy: 'Honor' }

  // Without minDomains, the first node that joins would get all replicas.
  return prefersDnsOnWorkers(cluster) ? { ...required, minDomains: 2 } : required
}

/** The fields of the pod spec that the scheduler reads to choose a node. */
export const dnsScheduling = (cluster: Cluster): object => {
  const selector = {
    labelSelector: { matchLabels: dnsLabels },
    matchLabelKeys: ['pod-template-hash'],
  }

  return {
    nodeSelector: { 'kubernetes.io/os': 'linux' },
    ...(prefersDnsOnWorkers(cluster) ? { affinity: workerAffinity } : {}),
    topologySpreadConstraints: [
      { ...spreadOverNodes(cluster), ...selector },
      {
        maxSkew: 1,
        topologyKey: 'topology.kubernetes.io/zone',
        whenUnsatisfiable: 'ScheduleAnyway',
        ...selector,
      },
    ],
    tolerations: [
      { key: 'CriticalAddonsOnly', operator: 'Exists' },
      controlPlaneTaint,
      ...dnsTolerations(cluster),
    ],
  }
}
