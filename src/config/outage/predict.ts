// The outage that each kind of failure causes, from a cluster's topology and timing settings. The
// drill compares its measurements with it, and ../budget.ts shows it. The holder is the balancer
// with the virtual IP.

import {
  apiServerCount,
  type Cluster,
  getTopology,
  hasVirtualIp,
  podsUseBalancer,
} from '../../model/cluster.js'
import {
  combineParallel,
  combineSequential,
  noOutage,
  type OutageSpan,
  unboundedOutage,
} from '../../model/outage-span.js'
import { getProxyKind } from '../../model/proxy.js'
import type { Timing } from '../../model/timing.js'
import type { VipManagerFailure } from '../../virtual-ip/outages.js'
import { getTiming } from '../timing.js'
import {
  apiGateMs,
  apiServerRestartMs,
  apiServerStoppedMs,
  backendDetectMs,
  backendRefusedMs,
  hostNodeLostMs,
  kubernetesServiceMs,
  unresponsiveServerMs,
  withChecksMs,
  withoutEtcdMs,
  withServerRestartMs,
} from './api-server.js'
import { controllersTakeoverMs, dnsPodLostMs, leaseTakeoverMs } from './components.js'
import {
  etcdElectionMs,
  etcdHandOverMs,
  hasEtcdChecks,
  unresponsiveLeaderMs,
  unresponsiveMemberMs,
} from './etcd.js'
import {
  addressClaimedMs,
  addressMoveMs,
  holderCutOffMs,
  holderDeafMs,
  managerLostMs,
  proxyKilledMs,
} from './virtual-ip.js'

export type FailureKind =
  | 'leases'
  | 'controllers'
  | 'api-server-killed'
  | 'api-server-stopped'
  | 'api-server-frozen'
  | 'api-server-without-store'
  | 'proxy-killed'
  | 'proxy-frozen'
  | 'proxy-stopped'
  | 'etcd-leader-lost'
  | 'etcd-leader-stuck'
  | 'etcd-leader-moved'
  | 'etcd-leader-stopped'
  | 'etcd-follower-lost'
  | 'holder-lost'
  | 'holder-deaf'
  | 'holder-cut-off'
  | 'address-claimed'
  | 'holder-stopped'
  | 'control-plane-lost'
  | 'control-plane-stopped'
  | 'carrier-lost'
  | 'zone-lost'
  | 'pods-entry'
  | 'dns-pod-lost'
  | VipManagerFailure

const noOtherServer = unboundedOutage('there is no other API server')

/**
 * A machine that shuts down cleanly stops its services in sequence, and its kernel responds to the
 * end. So connections are rejected and do not time out.
 */
const predictStoppedServer = (timing: Timing): OutageSpan =>
  combineParallel(apiServerStoppedMs(timing), backendRefusedMs(timing))

/** A frozen API server: the kernel accepts connections, but nothing responds. */
const predictFrozenServer = (timing: Timing, cluster: Cluster): OutageSpan =>
  unresponsiveServerMs(cluster, backendDetectMs(timing))

/**
 * An API server that cannot reach its member, or whose member accepts connections without serving,
 * accepts requests until /readyz fails.
 */
const predictServerWithoutEtcd = (timing: Timing, cluster: Cluster): OutageSpan =>
  unresponsiveServerMs(cluster, withoutEtcdMs(timing))

/**
 * Stacked etcd: the API server's local member has exited or is frozen. The machine rejects
 * connections, which every proxy detects.
 */
const predictLocalMemberLoss = (timing: Timing, cluster: Cluster): OutageSpan =>
  timing.etcd.silentMs > 0 ? apiGateMs(timing) : predictServerWithoutEtcd(timing, cluster)

export const hasColocatedBalancer = (cluster: Cluster): boolean =>
  hasVirtualIp(cluster) &&
  cluster.machines.some(
    (machine) => machine.roles.includes('balancer') && machine.roles.includes('control-plane'),
  )

/**
 * The longest outage of new connections to the endpoint, unless the kind names other clients. It
 * assumes that the cluster survives the failure, and that an external load balancer is as quick as
 * quorate's.
 */
export const predictFailure = (key: FailureKind, cluster: Cluster): OutageSpan => {
  const timing = getTiming(cluster)
  const unreachableServer = withChecksMs(cluster, backendDetectMs(timing))
  const hasSpareServer = apiServerCount(cluster) > 1
  const isStacked = getTopology(cluster) === 'stacked'
  const vipFailover = addressMoveMs(cluster, 'holderLost')
  const vipHandover = addressMoveMs(cluster, 'handOver')
  const externalLeaderLoss = hasEtcdChecks(cluster)
    ? unresponsiveLeaderMs(timing)
    : etcdElectionMs(timing)
  const externalFollowerLoss = hasEtcdChecks(cluster)
    ? unresponsiveMemberMs(timing)
    : noOutage('API servers use the other members')

  /**
   * With stacked etcd, an API server without its member is taken out of service. With external
   * etcd, it continues with the other members.
   */
  const withElection = (serverOutage: OutageSpan): OutageSpan =>
    isStacked ? combineParallel(etcdElectionMs(timing), serverOutage) : externalLeaderLoss

  switch (key) {
    case 'leases':
      return hasSpareServer ? leaseTakeoverMs(timing) : apiServerRestartMs()
    case 'controllers':
      return hasSpareServer ? controllersTakeoverMs(timing) : apiServerRestartMs()
    case 'api-server-killed':
      return hasSpareServer
        ? withServerRestartMs(cluster, timing, backendRefusedMs(timing))
        : apiServerRestartMs()
    case 'api-server-stopped':
      return hasSpareServer
        ? withServerRestartMs(
            cluster,
            timing,
            apiServerStoppedMs(timing),
            timing.apiShutdownDelayMs,
          )
        : apiServerRestartMs()
    case 'api-server-frozen':
      return hasSpareServer ? predictFrozenServer(timing, cluster) : noOtherServer
    case 'api-server-without-store':
      // The server accepts connections; only /readyz reveals the failure.
      return hasSpareServer ? predictServerWithoutEtcd(timing, cluster) : noOtherServer
    case 'proxy-killed':
      return proxyKilledMs(getProxyKind(cluster) === 'haproxy')
    case 'proxy-frozen':
      return addressMoveMs(cluster, 'proxyFrozen')
    case 'proxy-stopped':
      return addressMoveMs(cluster, 'proxyStopped')
    case 'etcd-leader-lost':
      return withElection(hasSpareServer ? predictLocalMemberLoss(timing, cluster) : noOtherServer)
    case 'etcd-leader-stuck':
      return withElection(
        hasSpareServer ? predictServerWithoutEtcd(timing, cluster) : noOtherServer,
      )
    case 'etcd-leader-moved':
      return isStacked
        ? combineParallel(etcdHandOverMs(timing), predictStoppedServer(timing))
        : etcdHandOverMs(timing)
    case 'etcd-leader-stopped':
      // Even with a leadership transfer, the API server on that machine loses its member.
      return isStacked
        ? combineParallel(etcdHandOverMs(timing), predictLocalMemberLoss(timing, cluster))
        : etcdHandOverMs(timing)
    case 'etcd-follower-lost':
      return isStacked ? predictLocalMemberLoss(timing, cluster) : externalFollowerLoss
    case 'holder-lost':
      return hasColocatedBalancer(cluster)
        ? combineParallel(vipFailover, withElection(unreachableServer))
        : vipFailover
    case 'holder-deaf':
      return combineParallel(holderDeafMs(cluster), predictFailure('holder-lost', cluster))
    case 'holder-cut-off':
      return holderCutOffMs(cluster)
    case 'address-claimed':
      return addressClaimedMs(cluster)
    case 'holder-stopped':
      return hasColocatedBalancer(cluster)
        ? combineParallel(vipHandover, predictStoppedServer(timing), etcdHandOverMs(timing))
        : combineSequential(vipHandover, backendRefusedMs(timing))
    case 'control-plane-lost':
      return hasColocatedBalancer(cluster)
        ? combineParallel(vipFailover, withElection(unreachableServer))
        : withElection(unreachableServer)
    case 'control-plane-stopped':
      return combineParallel(
        predictStoppedServer(timing),
        isStacked ? predictLocalMemberLoss(timing, cluster) : noOutage(''),
        etcdElectionMs(timing),
        ...(hasColocatedBalancer(cluster) && Number.isFinite(vipHandover.highMs)
          ? [vipHandover]
          : []),
      )
    case 'carrier-lost':
      return hasSpareServer ? hostNodeLostMs(timing, cluster.hosted) : noOtherServer
    case 'zone-lost':
      return combineParallel(
        ...(hasVirtualIp(cluster) ? [vipFailover] : []),
        ...(cluster.hosted ? [hostNodeLostMs(timing, cluster.hosted)] : []),
        withElection(unreachableServer),
      )
    case 'pods-entry':
      return podsUseBalancer(cluster)
        ? predictFailure('control-plane-lost', cluster)
        : // A new etcd leader gives every lease its full duration again.
          combineSequential(etcdElectionMs(timing), kubernetesServiceMs())
    case 'dns-pod-lost':
      return dnsPodLostMs()
    default:
      return managerLostMs(cluster, key)
  }
}
