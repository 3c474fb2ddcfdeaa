// Predicts the outage that each fault should cause, from the cluster's topology and timing
// settings. The `...Ms` formulas of config/outage/ return an `OutageSpan`: a range and its reason.
// An unbounded outage lasts until the revert. The holder is the balancer with the virtual IP.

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
} from '../config/outage/api-server.js'
import {
  controllersTakeoverMs,
  dnsPodLostMs,
  leaseTakeoverMs,
} from '../config/outage/components.js'
import {
  etcdElectionMs,
  etcdHandOverMs,
  hasEtcdChecks,
  unresponsiveLeaderMs,
  unresponsiveMemberMs,
} from '../config/outage/etcd.js'
import {
  addressClaimedMs,
  addressMoveMs,
  holderCutOffMs,
  holderDeafMs,
  managerLostMs,
  proxyKilledMs,
} from '../config/outage/virtual-ip.js'
import { getTiming } from '../config/timing.js'
import { seriousOutageMs } from '../doctor/finding.js'
import { fastFailoverMs, getActiveProbeTiming } from '../features/fast-failover/model.js'
import {
  apiServerCount,
  type Cluster,
  etcdMachines,
  getTopology,
  hasEtcdPod,
  hasVirtualIp,
  podsUseBalancer,
  workers,
} from '../model/cluster.js'
import {
  combineParallel,
  combineSequential,
  noOutage,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../model/outage-span.js'
import type { Timing } from '../model/timing.js'
import { prefersDnsOnWorkers } from '../render/coredns-scheduling.js'
import { getManagedProxy } from './faults/failure-domains.js'
import type { FaultSpec, PredictionKey } from './faults/fault.js'
import { isMachineLoss } from './faults/machine-loss.js'
import { predictObservedOutage } from './predict-observed.js'
import type { Prediction } from './report/drill-report.js'

/**
 * The time for the machines to boot, the etcd members to connect and the API servers to start. It
 * does not depend on the timing profile. Measured on two cores: 20 to 40 s.
 */
const coldStart = span(10_000, 120_000, 'all machines boot and connect to each other, in any order')

const noOtherServer = unboundedOutage('there is no other API server')
const podsUnaffected = noOutage(
  'the API is gone until the revert; running pods and the rules for Services do not need it',
)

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

/**
 * Requests to the test pods and to CoreDNS after a worker has lost power. Fast failover needs their
 * replicas on another node. A worker with more roles can take the API or the controllers with it.
 */
const predictLostWorker = (cluster: Cluster): OutageSpan => {
  const probeTiming = getActiveProbeTiming(cluster)
  const hasSpareReplicas = workers(cluster).length > 1 && cluster.dns.replicas > 1
  const areDedicated = workers(cluster).every(({ roles }) => roles.length === 1)

  return probeTiming && hasSpareReplicas && areDedicated
    ? fastFailoverMs(probeTiming)
    : unboundedOutage('the grace period of the node can outlast the fault')
}

/** The longest outage of new connections to the endpoint, by the kind of loss. */
const predictOutage = (key: PredictionKey, cluster: Cluster): OutageSpan => {
  const timing = getTiming(cluster)
  const proxy = getManagedProxy(cluster)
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
    case 'nothing':
      return noOutage('new connections are not affected')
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
      return proxyKilledMs(proxy === 'haproxy')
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
      return combineParallel(holderDeafMs(cluster), predictOutage('holder-lost', cluster))
    case 'holder-cut-off':
      return holderCutOffMs(cluster)
    case 'servers-cut':
      return podsUnaffected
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
    case 'worker-lost':
      return predictLostWorker(cluster)
    case 'zone-lost':
      return combineParallel(
        ...(hasVirtualIp(cluster) ? [vipFailover] : []),
        ...(cluster.hosted ? [hostNodeLostMs(timing, cluster.hosted)] : []),
        withElection(unreachableServer),
      )
    case 'pods-entry':
      return podsUseBalancer(cluster)
        ? predictOutage('control-plane-lost', cluster)
        : // A new etcd leader gives every lease its full duration again.
          combineSequential(etcdElectionMs(timing), kubernetesServiceMs())
    case 'dns-pod-lost':
      return dnsPodLostMs()
    case 'cold-start':
      return coldStart
    case 'pods-without-api':
      return workers(cluster).some((worker) => worker.roles.includes('control-plane'))
        ? unboundedOutage(
            'pods on the control planes are lost too, and without the API they stay in their Services',
          )
        : podsUnaffected
    case 'dns-without-api':
      return prefersDnsOnWorkers(cluster)
        ? noOutage('CoreDNS runs on workers')
        : unboundedOutage('CoreDNS may run on a control plane')
    case 'overload':
      return unboundedOutage(
        'responses may be slow until the revert, but connections must be accepted',
      )
    case 'probe-path-cut':
      return unboundedOutage(
        'the clients of the drill have no other route; other clients are not affected',
      )
    case 'unbounded':
      return unboundedOutage('there is no replacement')
    default:
      return managerLostMs(cluster, key)
  }
}

const hasColocatedBalancer = (cluster: Cluster): boolean =>
  hasVirtualIp(cluster) &&
  cluster.machines.some(
    (machine) => machine.roles.includes('balancer') && machine.roles.includes('control-plane'),
  )

const formatFormula = ({ lowMs, highMs, because }: OutageSpan): string => {
  const hasRange = highMs !== 0 && Number.isFinite(highMs)
  return hasRange ? `${lowMs} to ${highMs} ms: ${because}` : because
}

/** Returns null for an unbounded outage, because JSON has no Infinity. */
const getUpperBoundMs = ({ highMs }: OutageSpan): number | null =>
  Number.isFinite(highMs) ? highMs : null

const toPrediction = (outage: OutageSpan, probe = 'new connection'): Prediction => ({
  probe,
  worstMs: getUpperBoundMs(outage),
  formula: formatFormula(outage),
})

/**
 * Predicts the longest outage that a probe sees after one kind of loss, from the cluster file
 * alone.
 */
export const predict = (key: PredictionKey, cluster: Cluster, probe?: string): Prediction =>
  toPrediction(predictOutage(key, cluster), probe)

/** How many separate outages a fault can cause, and why. Undefined if it causes at most one. */
const findSeparateOutages = (
  { id, predicted }: FaultSpec,
  cluster: Cluster,
): { outages: number; because: string } | undefined => {
  // When only large packets are dropped, an etcd leader loses each follower at the first large entry
  // that it sends there. That follower's API server then fails, until a majority elects a new leader.
  const memberCount = etcdMachines(cluster).filter(hasEtcdPod).length
  if (id === 'large-packets-lost' && memberCount >= 3) {
    const because = 'an etcd leader loses its followers one by one'
    return { outages: Math.floor(memberCount / 2) + 1, because }
  }

  // The kubelet delays a shutdown until its pods have ended. Only then does systemd stop services.
  const mayRebootHolder = predicted === 'holder-stopped' || predicted === 'control-plane-stopped'
  if (mayRebootHolder && hasColocatedBalancer(cluster)) {
    return { outages: 2, because: 'the API server stops before the virtual IP moves' }
  }

  return undefined
}

const withRepeatedOutages = (
  prediction: Prediction,
  spec: FaultSpec,
  cluster: Cluster,
): Prediction => {
  const separateOutages = findSeparateOutages(spec, cluster)
  if (!separateOutages) return prediction

  const { outages, because } = separateOutages
  return {
    ...prediction,
    outages,
    formula: `${prediction.formula}; up to ${outages} times, because ${because}`,
  }
}

/**
 * The prediction for an observed cluster includes its misconfigurations, so an outage within the
 * prediction can still be too long. `seriousMs` is the threshold for that.
 */
const predictMainProbe = (spec: FaultSpec, cluster: Cluster): Prediction => {
  const { predicted, expects } = spec
  // A partition between two etcd members also separates the balancers on their machines.
  const cutsBalancers =
    spec.victim === 'etcd leader and a follower' &&
    etcdMachines(cluster).filter(({ roles }) => roles.includes('balancer')).length > 1

  // A balancer that receives nothing from its peers also takes the virtual IP.
  const deafensBalancer = spec.id === 'control-plane-deaf' && hasColocatedBalancer(cluster)
  const managedOutage = combineParallel(
    predictOutage(predicted, cluster),
    ...(cutsBalancers ? [managerLostMs(cluster, 'pair-cut')] : []),
    ...(deafensBalancer ? [holderDeafMs(cluster)] : []),
  )

  const { observed } = cluster
  const outage = observed
    ? predictObservedOutage(managedOutage, spec, cluster, observed)
    : managedOutage
  const prediction = toPrediction(outage, expects.headline)

  return {
    ...withRepeatedOutages(prediction, spec, cluster),
    ...(predicted === 'vrrp-split' ? { repeats: true as const } : {}),
    ...(observed ? { seriousMs: seriousOutageMs } : {}),
  }
}

/** A worker with more roles takes them with it, as a zone does. */
const withWorkerRoles = (spec: FaultSpec, cluster: Cluster): FaultSpec => {
  const losesWorker = spec.victim === 'worker' && isMachineLoss(spec)
  const hasMoreRoles = workers(cluster).some(({ roles }) => roles.length > 1)

  return losesWorker && hasMoreRoles ? { ...spec, predicted: 'zone-lost' } : spec
}

/**
 * Predicts the outage of a fault's main probe (`headline`) and the outage limits of its other
 * probes (`budgets`). The drill compares its measurements with them.
 */
export const predictFault = (
  spec: FaultSpec,
  cluster: Cluster,
  { dnsOnControlPlane = false } = {},
): { headline: Prediction; budgets: Record<string, number | null> } => {
  const getLimitMs = (key: PredictionKey): number | null =>
    key === 'dns-without-api' && dnsOnControlPlane
      ? null
      : getUpperBoundMs(predictOutage(key, cluster))

  const limits = Object.entries(spec.expects.also ?? {}).map(([probe, key]) => [
    probe,
    getLimitMs(key),
  ])

  return {
    headline: predictMainProbe(withWorkerRoles(spec, cluster), cluster),
    budgets: Object.fromEntries(limits),
  }
}
