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
import { proxyIn } from '../model/proxy.js'
import { nothing, type Span, slowestOf, span, unbounded } from '../model/span.js'
import type { Timing } from '../model/timing.js'
import { getVipManager } from '../virtual-ip/managers.js'
import {
  apiGateMs,
  apiServerRestartMs,
  backendDetectMs,
  backendRefusedMs,
  carrierLostMs,
  keptConnectionMs,
  kubernetesServiceMs,
  lacksChecks,
  unansweredMs,
  usedTooEarlyMs,
  withoutStoreMs,
} from './outage/api-server.js'
import {
  controllersTakeoverMs,
  dnsPodLostMs,
  leaseTakeoverMs,
  nodeNotReadyMs,
  podReplacementMs,
} from './outage/cluster-parts.js'
import { addressMoveMs, proxyKilledMs } from './outage/entry.js'
import { etcdClientMs, etcdElectionMs, hasEtcdChecks, silentLeaderMs } from './outage/etcd.js'
import { lostWith } from './survives.js'
import { getTiming } from './timing.js'

/**
 * Effect of one kind of failure on users. The predicted outage is `lowMs` to `highMs`: both 0 = no
 * effect, Infinity = until repaired.
 */
export interface OutageBudget extends Span {
  failure: string
}

interface Shape {
  cluster: Cluster
  timing: Timing
  servers: number
  balancerCount: number
}

const alone = 'there is no other API server'

/** One API server stops responding while the kernel of its machine still runs. */
const frozenServer = ({ cluster, timing, servers }: Shape): Span => {
  if (servers < 2) return unbounded(alone)
  if (cluster.balancer === 'external') return yours
  return unansweredMs(cluster, backendDetectMs(timing))
}

/**
 * The etcd member beside an API server ended. The server would accept requests and not respond, so
 * its machine rejects connections.
 */
const serverWithoutMember = (shape: Shape): Span => {
  const { cluster, timing, servers } = shape
  if (servers < 2) return unbounded(alone)
  if (cluster.balancer === 'external') return yours
  if (timing.etcd.silentMs > 0) return apiGateMs(timing)

  const frozen = frozenServer(shape)
  return Number.isFinite(frozen.highMs) ? withoutStoreMs(timing) : frozen
}

const killedServer = ({ cluster, timing, servers }: Shape): Span => {
  if (servers < 2) return apiServerRestartMs()
  if (cluster.balancer === 'external') return yours
  return lacksChecks(cluster) ? usedTooEarlyMs() : backendRefusedMs(timing)
}

/** The machine of one API server is off or cut off: new connections time out. */
const silentServer = ({ cluster, timing, servers }: Shape): Span => {
  if (servers < 2) return unbounded(alone)
  if (cluster.balancer === 'external') return yours
  if (proxyIn(cluster) === 'nginx') {
    return span(0, timing.connectMs * 2, 'connect limit, then nginx tries the next server')
  }

  return backendDetectMs(timing)
}

/** A node of the host cluster with one of the hosted API servers. */
const silentHost = ({ cluster, timing, servers }: Shape): Span =>
  servers < 2 ? unbounded(alone) : carrierLostMs(timing, cluster.hosted)

/** Cloud load balancers with default settings take 10 to 30 s. */
const yours = span(0, 30_000, 'your own balancer decides')

/**
 * The process of the etcd leader ended. With stacked etcd, the API server beside it has lost its
 * only member and is taken out of service. With external etcd, all API servers continue with the
 * other members.
 */
const lostLeader = (shape: Shape): Span => {
  const { cluster, timing } = shape
  if (etcdMachines(cluster).length < 3) {
    return span(
      1000,
      30_000,
      `${etcdMachines(cluster).length === 2 ? 'one of two etcd members' : 'the only etcd member'}: kubelet starts it again`,
    )
  }

  const election = etcdElectionMs(timing)
  if (getTopology(cluster) !== 'stacked') return election

  const server = serverWithoutMember(shape)
  return slowestOf(
    election,
    Number.isFinite(server.highMs)
      ? server
      : span(0, 30_000, 'its API server waits until kubelet has started it again'),
  )
}

/** Effects of losing these machines at the same time. */
const silentMachines = (shape: Shape, gone: readonly MachineSpec[]): Span => {
  const { cluster, timing } = shape
  const [lost] = lostWith(cluster, gone)
  if (lost) return unbounded(`it takes ${lost.split(':')[0]}`)

  const has = (role: MachineSpec['roles'][number]): boolean =>
    gone.some((m) => m.roles.includes(role))

  return slowestOf(
    nothing('the API does not use these machines'),
    ...(hasVirtualIp(cluster) && has('balancer') ? [addressMoveMs(cluster, 'holderLost')] : []),
    ...(has('control-plane') ? [silentServer(shape)] : []),
    ...(!cluster.etcd.external && has('etcd') ? [etcdElectionMs(timing)] : []),
    ...(getTopology(cluster) === 'external-etcd' && has('etcd')
      ? [hasEtcdChecks(cluster) ? silentLeaderMs(timing) : etcdClientMs()]
      : []),
  )
}

/** Effect on pods if one machine between them and the API is lost. */
const podsEntry = (shape: Shape): Span => {
  const { cluster } = shape
  if (cluster.hosted) return silentHost(shape)
  if (!podsUseBalancer(cluster)) return kubernetesServiceMs()

  // With node-local, the endpoint in the file serves clients outside the nodes. Pods do not depend
  // on it.
  const theirs =
    cluster.balancer === 'node-local'
      ? {
          ...shape,
          cluster: { ...cluster, endpoint: { ...cluster.endpoint, address: nodeLocalAddress } },
        }
      : shape

  return slowestOf(
    ...[...controlPlanes(cluster), ...balancers(cluster)].map((one) =>
      silentMachines(theirs, [one]),
    ),
  )
}

const balancerRows = (shape: Shape): OutageBudget[] => {
  const { cluster, timing, balancerCount } = shape
  const manager = getVipManager(cluster)
  if (!manager) return []

  const proxy = proxyIn(cluster)
  const colocated = cluster.machines.filter(
    (machine) => machine.roles.includes('balancer') && machine.roles.includes('control-plane'),
  )
  const holder = colocated[0] ?? balancers(cluster)[0]

  return [
    { failure: `${proxy} killed`, ...proxyKilledMs(proxy === 'haproxy') },
    { failure: `${proxy} frozen`, ...addressMoveMs(cluster, 'proxyFrozen') },
    ...manager.outages.rows.map(({ failure, outage }) => ({
      failure,
      ...outage(timing, balancerCount),
    })),
    {
      failure: 'virtual-IP holder loses power',
      ...(holder ? silentMachines(shape, [holder]) : addressMoveMs(cluster, 'holderLost')),
    },
  ]
}

const etcdRows = (shape: Shape): OutageBudget[] => {
  const { cluster } = shape
  const [member] = etcdMachines(cluster)
  if (cluster.etcd.external || !member) return []

  const where =
    getTopology(cluster) === 'stacked'
      ? 'control plane with the etcd leader'
      : 'machine of the etcd leader'

  return [
    { failure: 'etcd leader killed', ...lostLeader(shape) },
    { failure: `${where} loses power`, ...silentMachines(shape, [member]) },
  ]
}

/** Reports only the zone with the longest outage. */
const zoneRows = (shape: Shape): OutageBudget[] => {
  const zones = [
    ...new Set(shape.cluster.machines.flatMap((machine) => (machine.zone ? [machine.zone] : []))),
  ]
  if (zones.length < 2) return []

  const spans = zones.map((zone) => ({
    zone,
    ...silentMachines(
      shape,
      shape.cluster.machines.filter((machine) => machine.zone === zone),
    ),
  }))

  const worst = spans.reduce((most, one) => (one.highMs > most.highMs ? one : most))
  return [
    {
      failure: 'a zone loses power',
      lowMs: worst.lowMs,
      highMs: worst.highMs,
      because: worst.because,
    },
  ]
}

/**
 * Predicts the outage for each kind of failure from the cluster file alone. It applies to new
 * connections to the API unless the failure names something else. Layers detect a failure in
 * parallel, so the slowest one determines the outage, not their sum.
 */
export const predictOutages = (cluster: Cluster): OutageBudget[] => {
  const timing = getTiming(cluster)
  const shape: Shape = {
    cluster,
    timing,
    servers: apiServerCount(cluster),
    balancerCount: balancers(cluster).length,
  }

  const several = shape.servers > 1
  return [
    { failure: 'API server killed', ...killedServer(shape) },
    { failure: 'API server frozen', ...frozenServer(shape) },
    ...balancerRows(shape),
    ...etcdRows(shape),
    ...zoneRows(shape),
    ...(several
      ? [{ failure: 'open connections to a lost machine', ...keptConnectionMs(timing) }]
      : []),
    // With a hosted control plane, the Service sends pods to the proxy on their own node.
    ...(several && cluster.hosted
      ? [{ failure: 'node of the host cluster loses power', ...silentHost(shape) }]
      : []),
    ...(several ? [{ failure: 'pods that use the Service kubernetes', ...podsEntry(shape) }] : []),
    {
      failure: 'controller-manager killed',
      ...(several ? controllersTakeoverMs(timing) : apiServerRestartMs()),
    },
    { failure: 'scheduler killed', ...(several ? leaseTakeoverMs(timing) : apiServerRestartMs()) },
    ...(workers(cluster).length > 1
      ? [{ failure: 'worker lost: removed from Services', ...nodeNotReadyMs(timing) }]
      : []),
    { failure: 'worker lost: its pods replaced', ...podReplacementMs(timing) },
    ...(hasCoredns(cluster) ? [{ failure: 'DNS pod lost', ...dnsPodLostMs() }] : []),
  ]
}
