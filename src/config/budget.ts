// Predicts, from the cluster file alone, how long each kind of failure affects users: the "outage
// budget". It selects the rows of outage/predict.ts, and adds what a drill must not excuse: a
// function without a replacement, and the pace of an external load balancer.

import { groupBy } from '../base/group-by.js'
import { fastFailoverMs, getActiveProbeTiming } from '../features/fast-failover/model.js'
import {
  apiServerCount,
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  getTopology,
  hasVirtualIp,
  type MachineSpec,
  nodeLocalAddress,
  podsUseBalancer,
  workers,
} from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import { combineParallel, type OutageSpan, span, unboundedOutage } from '../model/outage-span.js'
import { getProxyKind } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { openConnectionMs } from './outage/api-server.js'
import { nodeNotReadyMs, podReplacementMs } from './outage/components.js'
import { type FailureKind, predictFailure } from './outage/predict.js'
import { listLostFunctions } from './survives.js'
import { getTiming } from './timing.js'

/**
 * Effect of one kind of failure on users. The predicted outage is `lowMs` to `highMs`: both 0 = no
 * effect, Infinity = until repaired.
 */
export interface OutageBudget extends OutageSpan {
  failure: string
}

/** Cloud load balancers with default settings take 10 to 30 s. */
const externalBalancerOutage = span(0, 30_000, 'your own balancer decides')

/** For a failure that takes one API server out of service. */
const predictLostServer = (kind: FailureKind, cluster: Cluster): OutageSpan =>
  cluster.balancer === 'external' && apiServerCount(cluster) > 1
    ? externalBalancerOutage
    : predictFailure(kind, cluster)

/**
 * For the loss of a control plane and an etcd member. With a separate etcd, the drill takes only the
 * member, so its prediction lacks the time until the proxy has noticed the silent API server.
 */
const predictLostControlPlane = (kind: FailureKind, cluster: Cluster): OutageSpan =>
  combineParallel(predictLostServer(kind, cluster), predictLostServer('api-server-frozen', cluster))

/** Undefined if the cluster survives the loss of each of these groups of machines. */
const findLastingOutage = (
  cluster: Cluster,
  groups: readonly (readonly MachineSpec[])[],
): OutageSpan | undefined => {
  const [lostFunction] = groups.flatMap((machines) => listLostFunctions(cluster, machines))
  return lostFunction ? unboundedOutage(`it takes ${lostFunction.split(':')[0]}`) : undefined
}

/** Effect on pods if one machine between them and the API is lost. */
const predictPodApiOutage = (cluster: Cluster): OutageSpan => {
  if (cluster.hosted) return predictFailure('carrier-lost', cluster)
  if (!podsUseBalancer(cluster)) return predictFailure('pods-entry', cluster)

  // With node-local, the endpoint in the file serves clients outside the nodes. Pods do not depend
  // on it.
  const address = cluster.balancer === 'node-local' ? nodeLocalAddress : cluster.endpoint.address
  const forPods = { ...cluster, endpoint: { ...cluster.endpoint, address } }
  const groups = [...controlPlanes(cluster), ...balancers(cluster)].map((machine) => [machine])

  return (
    findLastingOutage(forPods, groups) ??
    combineParallel(
      ...(hasVirtualIp(cluster) ? [predictFailure('holder-lost', cluster)] : []),
      predictLostControlPlane('pods-entry', cluster),
    )
  )
}

const predictBalancerOutages = (cluster: Cluster): OutageBudget[] => {
  const manager = getVipManager(cluster)
  if (!manager) return []

  const proxy = getProxyKind(cluster)
  const holders = balancers(cluster).map((machine) => [machine])

  return [
    { failure: `${proxy} killed`, ...predictFailure('proxy-killed', cluster) },
    { failure: `${proxy} frozen`, ...predictFailure('proxy-frozen', cluster) },
    ...manager.outages.rows.map(({ failure, kind }) => ({
      failure,
      ...predictFailure(kind, cluster),
    })),
    {
      failure: 'virtual-IP holder loses power',
      ...(findLastingOutage(cluster, holders) ?? predictFailure('holder-lost', cluster)),
    },
  ]
}

/** The etcd leader process exited. */
const predictKilledLeader = (cluster: Cluster): OutageSpan => {
  const memberCount = etcdMachines(cluster).length
  if (memberCount < 3) {
    const member = memberCount === 2 ? 'one of two etcd members' : 'the only etcd member'
    return span(1000, 30_000, `${member}: kubelet starts it again`)
  }

  return getTopology(cluster) === 'stacked'
    ? predictLostServer('etcd-leader-lost', cluster)
    : predictFailure('etcd-leader-lost', cluster)
}

const predictEtcdOutages = (cluster: Cluster): OutageBudget[] => {
  const [member] = etcdMachines(cluster)
  if (cluster.etcd.external || !member) return []

  const [machine, outage] =
    getTopology(cluster) === 'stacked'
      ? ['control plane with the etcd leader', predictLostServer('control-plane-lost', cluster)]
      : ['machine of the etcd leader', predictFailure('etcd-leader-lost', cluster)]

  return [
    { failure: 'etcd leader killed', ...predictKilledLeader(cluster) },
    { failure: `${machine} loses power`, ...(findLastingOutage(cluster, [[member]]) ?? outage) },
  ]
}

const predictZoneOutage = (cluster: Cluster): OutageBudget[] => {
  const machinesInZones = cluster.machines.filter(({ zone }) => zone)
  const zones = [...groupBy(machinesInZones, ({ zone }) => zone).values()]
  if (zones.length < 2) return []

  const outage = findLastingOutage(cluster, zones) ?? predictLostControlPlane('zone-lost', cluster)
  return [{ failure: 'a zone loses power', ...outage }]
}

/** Until Services stop using the pods of a lost worker. Fast failover covers only stateless ones. */
const predictServiceOutages = (cluster: Cluster, timing: Timing): OutageBudget[] => {
  if (workers(cluster).length < 2) return []

  const probeTiming = getActiveProbeTiming(cluster)
  return [
    ...(probeTiming
      ? [{ failure: 'worker lost: fast failover', ...fastFailoverMs(probeTiming) }]
      : []),
    { failure: 'worker lost: removed from Services', ...nodeNotReadyMs(timing) },
  ]
}

/**
 * Predicts the outage for each kind of failure from the cluster file alone. It applies to new
 * connections to the API unless the failure names something else. Layers detect a failure in
 * parallel, so the slowest one determines the outage, not their sum.
 */
export const predictOutages = (cluster: Cluster): OutageBudget[] => {
  const timing = getTiming(cluster)
  const hasSeveralServers = apiServerCount(cluster) > 1

  return [
    { failure: 'API server killed', ...predictLostServer('api-server-killed', cluster) },
    { failure: 'API server frozen', ...predictLostServer('api-server-frozen', cluster) },
    ...predictBalancerOutages(cluster),
    ...predictEtcdOutages(cluster),
    ...predictZoneOutage(cluster),
    ...(hasSeveralServers
      ? [{ failure: 'open connections to a lost machine', ...openConnectionMs(timing) }]
      : []),
    // With a hosted control plane, the Service sends pods to the proxy on their own node.
    ...(hasSeveralServers && cluster.hosted
      ? [
          {
            failure: 'node of the host cluster loses power',
            ...predictFailure('carrier-lost', cluster),
          },
        ]
      : []),
    ...(hasSeveralServers
      ? [{ failure: 'pods that use the Service kubernetes', ...predictPodApiOutage(cluster) }]
      : []),
    { failure: 'controller-manager killed', ...predictFailure('controllers', cluster) },
    { failure: 'scheduler killed', ...predictFailure('leases', cluster) },
    ...predictServiceOutages(cluster, timing),
    { failure: 'worker lost: its pods replaced', ...podReplacementMs(timing) },
    ...(hasCoredns(cluster)
      ? [{ failure: 'DNS pod lost', ...predictFailure('dns-pod-lost', cluster) }]
      : []),
  ]
}
