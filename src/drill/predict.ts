import {
  apiGateMs,
  apiServerRestartMs,
  apiServerStoppedMs,
  backendDetectMs,
  backendRefusedMs,
  carrierLostMs,
  kubernetesServiceMs,
  lacksChecks,
  unansweredMs,
  usedTooEarlyMs,
  withChecksMs,
  withoutStoreMs,
} from '../config/outage/api-server.js'
import {
  controllersTakeoverMs,
  dnsPodLostMs,
  leaseTakeoverMs,
} from '../config/outage/cluster-parts.js'
import {
  addressClaimedMs,
  addressMoveMs,
  holderCutOffMs,
  holderDeafMs,
  managerLostMs,
  proxyKilledMs,
} from '../config/outage/entry.js'
import {
  etcdElectionMs,
  etcdHandOverMs,
  hasEtcdChecks,
  silentLeaderMs,
  silentMemberMs,
} from '../config/outage/etcd.js'
import { getTiming } from '../config/timing.js'
import { seriousOutageMs } from '../doctor/finding.js'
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
import { inTurn, nothing, type Span, slowestOf, span, unbounded } from '../model/span.js'
import type { Timing } from '../model/timing.js'
import { prefersDnsOnWorkers } from '../render/coredns-scheduling.js'
import type { FaultSpec, PredictionKey } from './faults/fault.js'
import { proxyOf } from './faults/what-is-lost.js'
import { observedSpan } from './predict-observed.js'
import type { Prediction } from './report/drill-report.js'

/**
 * Boot of the machines, connection of the members, and start of the API servers: the part that does
 * not depend on the timing profile. Measured on two cores: 20 to 40 s.
 */
const coldStart = span(10_000, 120_000, 'all machines boot and connect to each other, in any order')

/**
 * A machine that shuts down cleanly stops its programs in sequence, and its kernel responds to the
 * end. So connections are rejected and do not time out.
 */
const stoppedServer = (t: Timing): Span => slowestOf(apiServerStoppedMs(t), backendRefusedMs(t))

/** A server ends and restarts. A proxy with health checks uses it only when it is ready. */
const returning = (cluster: Cluster, gone: Span): Span =>
  lacksChecks(cluster) ? slowestOf(gone, usedTooEarlyMs()) : gone

/** A frozen API server: the kernel accepts connections, but nothing responds. */
const frozenServer = (t: Timing, cluster: Cluster): Span =>
  unansweredMs(cluster, backendDetectMs(t))

/**
 * An API server that cannot reach its member, or whose member accepts connections without serving,
 * accepts requests until /readyz fails.
 */
const serverWithoutStore = (t: Timing, cluster: Cluster): Span =>
  unansweredMs(cluster, withoutStoreMs(t))

/**
 * Stacked etcd: the member beside the API server ended or is frozen. The machine rejects
 * connections, which every proxy detects.
 */
const serverWithoutMember = (t: Timing, cluster: Cluster): Span =>
  t.etcd.silentMs > 0 ? apiGateMs(t) : serverWithoutStore(t, cluster)

/** The longest outage of new connections to the endpoint, by the kind of loss. */
const spanOf = (key: PredictionKey, cluster: Cluster): Span => {
  const t = getTiming(cluster)
  const proxy = proxyOf(cluster)
  const silent = withChecksMs(cluster, backendDetectMs(t))
  const several = apiServerCount(cluster) > 1
  const stacked = getTopology(cluster) === 'stacked'
  const moved = addressMoveMs(cluster, 'holderLost')
  const handedOver = addressMoveMs(cluster, 'handOver')
  const separateLeader = hasEtcdChecks(cluster) ? silentLeaderMs(t) : etcdElectionMs(t)
  const separateFollower = hasEtcdChecks(cluster)
    ? silentMemberMs(t)
    : nothing('API servers use the other members')

  /**
   * With stacked etcd, an API server without its member is taken out of service. With external
   * etcd, it continues with the other members.
   */
  const withElection = (server: Span): Span =>
    stacked ? slowestOf(etcdElectionMs(t), server) : separateLeader

  switch (key) {
    case 'nothing':
      return nothing('new connections are not affected')
    case 'leases':
      return several ? leaseTakeoverMs(t) : apiServerRestartMs()
    case 'controllers':
      return several ? controllersTakeoverMs(t) : apiServerRestartMs()
    case 'api-server-killed':
      return several ? returning(cluster, backendRefusedMs(t)) : apiServerRestartMs()
    case 'api-server-stopped':
      return several ? returning(cluster, apiServerStoppedMs(t)) : apiServerRestartMs()
    case 'api-server-frozen':
      return several ? frozenServer(t, cluster) : unbounded('there is no other API server')
    case 'api-server-without-store':
      // The server accepts connections; only /readyz reveals the failure.
      return several ? serverWithoutStore(t, cluster) : unbounded('there is no other API server')
    case 'proxy-killed':
      return proxyKilledMs(proxy === 'haproxy')
    case 'proxy-frozen':
      return addressMoveMs(cluster, 'proxyFrozen')
    case 'proxy-stopped':
      return addressMoveMs(cluster, 'proxyStopped')
    case 'etcd-leader-lost':
      return withElection(
        several ? serverWithoutMember(t, cluster) : unbounded('there is no other API server'),
      )
    case 'etcd-leader-stuck':
      return withElection(
        several ? serverWithoutStore(t, cluster) : unbounded('there is no other API server'),
      )
    case 'etcd-leader-moved':
      return stacked ? slowestOf(etcdHandOverMs(t), stoppedServer(t)) : etcdHandOverMs(t)
    case 'etcd-leader-stopped':
      // The API server beside it has lost its member in any case.
      return stacked
        ? slowestOf(etcdHandOverMs(t), serverWithoutMember(t, cluster))
        : etcdHandOverMs(t)
    case 'etcd-follower-lost':
      return stacked ? serverWithoutMember(t, cluster) : separateFollower
    case 'holder-lost':
      return colocated(cluster) ? slowestOf(moved, withElection(silent)) : moved
    case 'holder-deaf':
      return slowestOf(holderDeafMs(cluster), spanOf('holder-lost', cluster))
    case 'holder-cut-off':
      return holderCutOffMs(cluster)
    case 'servers-cut':
      return nothing(
        'the API is gone until the revert; running pods and the rules for Services do not need it',
      )
    case 'address-claimed':
      return addressClaimedMs(cluster)
    case 'holder-stopped':
      return colocated(cluster)
        ? slowestOf(handedOver, stoppedServer(t), etcdHandOverMs(t))
        : inTurn(handedOver, backendRefusedMs(t))
    case 'control-plane-lost':
      return colocated(cluster) ? slowestOf(moved, withElection(silent)) : withElection(silent)
    case 'control-plane-stopped':
      return slowestOf(
        stoppedServer(t),
        stacked ? serverWithoutMember(t, cluster) : nothing(''),
        etcdElectionMs(t),
        ...(colocated(cluster) && Number.isFinite(handedOver.highMs) ? [handedOver] : []),
      )
    case 'carrier-lost':
      return several ? carrierLostMs(t, cluster.hosted) : unbounded('there is no other API server')
    case 'zone-lost':
      return slowestOf(
        ...(hasVirtualIp(cluster) ? [moved] : []),
        ...(cluster.hosted ? [carrierLostMs(t, cluster.hosted)] : []),
        withElection(silent),
      )
    case 'pods-entry':
      return podsUseBalancer(cluster)
        ? spanOf('control-plane-lost', cluster)
        : kubernetesServiceMs()
    case 'dns-pod-lost':
      return dnsPodLostMs()
    case 'cold-start':
      return coldStart
    case 'pods-without-api':
      return workers(cluster).some((worker) => worker.roles.includes('control-plane'))
        ? unbounded(
            'pods on the control planes are lost too, and without the API they stay in their Services',
          )
        : nothing(
            'the API is gone until the revert; running pods and the rules for Services do not need it',
          )
    case 'dns-without-api':
      return prefersDnsOnWorkers(cluster)
        ? nothing('CoreDNS runs on workers')
        : unbounded('CoreDNS may run on a control plane')
    case 'overload':
      return unbounded('answers may be late until the revert, but connections must be accepted')
    case 'probe-path-cut':
      return unbounded('the clients of the drill have no other way; other clients are not affected')
    case 'unbounded':
      return unbounded('there is no replacement')
    default:
      return managerLostMs(cluster, key)
  }
}

const colocated = (cluster: Cluster): boolean =>
  hasVirtualIp(cluster) &&
  cluster.machines.some(
    (machine) => machine.roles.includes('balancer') && machine.roles.includes('control-plane'),
  )

const formulaOf = ({ lowMs, highMs, because }: Span): string =>
  highMs === 0
    ? because
    : Number.isFinite(highMs)
      ? `${lowMs} to ${highMs} ms: ${because}`
      : because

/** JSON has no Infinity: null = no limit. */
const boundOf = ({ highMs }: Span): number | null => (Number.isFinite(highMs) ? highMs : null)

const predictionOf = (found: Span, probe = 'new connection'): Prediction => ({
  probe,
  worstMs: boundOf(found),
  formula: formulaOf(found),
})

/**
 * The longest outage for one class of clients after one kind of loss, calculated from the cluster
 * file alone.
 */
export const predict = (key: PredictionKey, cluster: Cluster, probe?: string): Prediction =>
  predictionOf(spanOf(key, cluster), probe)

/**
 * An etcd leader that loses only large packets keeps each follower until it sends it a large entry.
 * The API server of each lost follower fails, until a majority of them elects another leader.
 */
const inStages = (prediction: Prediction, { id }: FaultSpec, cluster: Cluster): Prediction => {
  const members = etcdMachines(cluster).filter(hasEtcdPod).length
  if (id !== 'large-packets-lost' || members < 3) return prediction

  const outages = Math.floor(members / 2) + 1
  return {
    ...prediction,
    outages,
    formula: `${prediction.formula}; up to ${outages} times, because an etcd leader loses its followers one by one`,
  }
}

/**
 * The prediction for an observed cluster includes its mistakes, so an outage within it can still be
 * too long.
 */
const headlineOf = (spec: FaultSpec, cluster: Cluster): Prediction => {
  const { predicted, expects } = spec
  // A cut between two members of etcd also cuts the balancers on their machines.
  const cutsBalancers =
    spec.victim === 'etcd leader and a follower' &&
    etcdMachines(cluster).filter(({ roles }) => roles.includes('balancer')).length > 1

  // A balancer that hears no other one takes the address, too.
  const deafensBalancer = spec.id === 'control-plane-deaf' && colocated(cluster)
  const usual = slowestOf(
    spanOf(predicted, cluster),
    ...(cutsBalancers ? [managerLostMs(cluster, 'pair-cut')] : []),
    ...(deafensBalancer ? [holderDeafMs(cluster)] : []),
  )

  const repeats = predicted === 'vrrp-split' ? { repeats: true as const } : {}
  if (!cluster.observed) {
    return { ...inStages(predictionOf(usual, expects.headline), spec, cluster), ...repeats }
  }

  const found = observedSpan(usual, spec, cluster, cluster.observed)
  return {
    ...inStages(predictionOf(found, expects.headline), spec, cluster),
    ...repeats,
    seriousMs: seriousOutageMs,
  }
}

/** The prediction for the main class of clients of a fault, and the limits of the other classes. */
export const predictFault = (
  spec: FaultSpec,
  cluster: Cluster,
  { dnsOnControlPlane = false } = {},
): { headline: Prediction; budgets: Record<string, number | null> } => {
  const limitFor = (key: PredictionKey): number | null =>
    key === 'dns-without-api' && dnsOnControlPlane ? null : boundOf(spanOf(key, cluster))

  const limits = Object.entries(spec.expects.also ?? {}).map(([probe, key]) => [
    probe,
    limitFor(key),
  ])

  return { headline: headlineOf(spec, cluster), budgets: Object.fromEntries(limits) }
}
