// Predicts, from the cluster file alone, how long each kind of failure affects users: the "outage
// budget". This file selects the delays that apply to a topology; outage/ has their formulas.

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
import {
  combineParallel,
  noOutage,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../model/outage-span.js'
import { getProxyKind } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { getVipManager } from '../virtual-ip/managers.js'
import {
  apiGateMs,
  apiServerRestartMs,
  backendDetectMs,
  backendRefusedMs,
  hostNodeLostMs,
  kubernetesServiceMs,
  openConnectionMs,
  unresponsiveServerMs,
  withoutEtcdMs,
  withServerRestartMs,
} from './outage/api-server.js'
import {
  controllersTakeoverMs,
  dnsPodLostMs,
  leaseTakeoverMs,
  nodeNotReadyMs,
  podReplacementMs,
} from './outage/components.js'
import { etcdClientMs, etcdElectionMs, hasEtcdChecks, unresponsiveLeaderMs } from './outage/etcd.js'
import { addressMoveMs, proxyKilledMs } from './outage/virtual-ip.js'
import { listLostFunctions } from './survives.js'
import { getTiming } from './timing.js'

/**
 * Effect of one kind of failure on users. The predicted outage is `lowMs` to `highMs`: both 0 = no
 * effect, Infinity = until repaired.
 */
export interface OutageBudget extends OutageSpan {
  failure: string
}

interface OutageContext {
  cluster: Cluster
  timing: Timing
  apiServers: number
  balancerCount: number
}

const noOtherServer = 'there is no other API server'

/** One API server stops responding while the kernel of its machine still runs. */
const predictFrozenServer = ({ cluster, timing, apiServers }: OutageContext): OutageSpan => {
  if (apiServers < 2) return unboundedOutage(noOtherServer)
  if (cluster.balancer === 'external') return externalBalancerOutage
  return unresponsiveServerMs(cluster, backendDetectMs(timing))
}

/**
 * The etcd member beside an API server exited. The server would accept requests and not respond, so
 * its machine rejects connections.
 */
const predictServerWithoutMember = (context: OutageContext): OutageSpan => {
  const { cluster, timing, apiServers } = context
  if (apiServers < 2) return unboundedOutage(noOtherServer)
  if (cluster.balancer === 'external') return externalBalancerOutage
  if (timing.etcd.silentMs > 0) return apiGateMs(timing)

  const frozen = predictFrozenServer(context)
  return Number.isFinite(frozen.highMs) ? withoutEtcdMs(timing) : frozen
}

const predictKilledServer = ({ cluster, timing, apiServers }: OutageContext): OutageSpan => {
  if (apiServers < 2) return apiServerRestartMs()
  if (cluster.balancer === 'external') return externalBalancerOutage
  return withServerRestartMs(cluster, timing, backendRefusedMs(timing))
}

/** The machine of one API server is off or cut off: new connections time out. */
const predictUnreachableServer = ({ cluster, timing, apiServers }: OutageContext): OutageSpan => {
  if (apiServers < 2) return unboundedOutage(noOtherServer)
  if (cluster.balancer === 'external') return externalBalancerOutage
  if (getProxyKind(cluster) === 'nginx') {
    return span(0, timing.connectMs * 2, 'connect limit, then nginx tries the next server')
  }

  return backendDetectMs(timing)
}

/** The host cluster loses a node that runs one of the hosted API servers. */
const predictLostHostNode = ({ cluster, timing, apiServers }: OutageContext): OutageSpan =>
  apiServers < 2 ? unboundedOutage(noOtherServer) : hostNodeLostMs(timing, cluster.hosted)

/** Cloud load balancers with default settings take 10 to 30 s. */
const externalBalancerOutage = span(0, 30_000, 'your own balancer decides')

/**
 * The etcd leader process exited. With stacked etcd, the API server beside it has lost its
 * only member and is taken out of service. With external etcd, all API servers continue with the
 * other members.
 */
const predictLostLeader = (context: OutageContext): OutageSpan => {
  const { cluster, timing } = context
  const memberCount = etcdMachines(cluster).length
  if (memberCount < 3) {
    const member = memberCount === 2 ? 'one of two etcd members' : 'the only etcd member'
    return span(1000, 30_000, `${member}: kubelet starts it again`)
  }

  const election = etcdElectionMs(timing)
  if (getTopology(cluster) !== 'stacked') return election

  const server = predictServerWithoutMember(context)
  return combineParallel(
    election,
    Number.isFinite(server.highMs)
      ? server
      : span(0, 30_000, 'its API server waits until kubelet has started it again'),
  )
}

/** Effects of losing these machines at the same time. */
const predictLostMachines = (
  context: OutageContext,
  lostMachines: readonly MachineSpec[],
): OutageSpan => {
  const { cluster, timing } = context
  const [lostFunction] = listLostFunctions(cluster, lostMachines)
  if (lostFunction) return unboundedOutage(`it takes ${lostFunction.split(':')[0]}`)

  const losesRole = (role: MachineSpec['roles'][number]): boolean =>
    lostMachines.some((machine) => machine.roles.includes(role))

  return combineParallel(
    noOutage('the API does not use these machines'),
    ...(hasVirtualIp(cluster) && losesRole('balancer')
      ? [addressMoveMs(cluster, 'holderLost')]
      : []),
    ...(losesRole('control-plane') ? [predictUnreachableServer(context)] : []),
    ...(!cluster.etcd.external && losesRole('etcd') ? [etcdElectionMs(timing)] : []),
    ...(getTopology(cluster) === 'external-etcd' && losesRole('etcd')
      ? [hasEtcdChecks(cluster) ? unresponsiveLeaderMs(timing) : etcdClientMs()]
      : []),
  )
}

/** Effect on pods if one machine between them and the API is lost. */
const predictPodApiOutage = (context: OutageContext): OutageSpan => {
  const { cluster } = context
  if (cluster.hosted) return predictLostHostNode(context)
  if (!podsUseBalancer(cluster)) return kubernetesServiceMs()

  // With node-local, the endpoint in the file serves clients outside the nodes. Pods do not depend
  // on it.
  const podContext =
    cluster.balancer === 'node-local'
      ? {
          ...context,
          cluster: { ...cluster, endpoint: { ...cluster.endpoint, address: nodeLocalAddress } },
        }
      : context

  return combineParallel(
    ...[...controlPlanes(cluster), ...balancers(cluster)].map((machine) =>
      predictLostMachines(podContext, [machine]),
    ),
  )
}

const predictBalancerOutages = (context: OutageContext): OutageBudget[] => {
  const { cluster, timing, balancerCount } = context
  const manager = getVipManager(cluster)
  if (!manager) return []

  const proxy = getProxyKind(cluster)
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
      ...(holder ? predictLostMachines(context, [holder]) : addressMoveMs(cluster, 'holderLost')),
    },
  ]
}

const predictEtcdOutages = (context: OutageContext): OutageBudget[] => {
  const { cluster } = context
  const [member] = etcdMachines(cluster)
  if (cluster.etcd.external || !member) return []

  const leaderMachine =
    getTopology(cluster) === 'stacked'
      ? 'control plane with the etcd leader'
      : 'machine of the etcd leader'

  return [
    { failure: 'etcd leader killed', ...predictLostLeader(context) },
    { failure: `${leaderMachine} loses power`, ...predictLostMachines(context, [member]) },
  ]
}

/** Reports only the zone with the longest outage. */
const predictZoneOutage = (context: OutageContext): OutageBudget[] => {
  const zones = [
    ...new Set(context.cluster.machines.flatMap((machine) => (machine.zone ? [machine.zone] : []))),
  ]
  if (zones.length < 2) return []

  const spans = zones.map((zone) => ({
    zone,
    ...predictLostMachines(
      context,
      context.cluster.machines.filter((machine) => machine.zone === zone),
    ),
  }))

  const worst = spans.reduce((longest, outage) =>
    outage.highMs > longest.highMs ? outage : longest,
  )
  return [
    {
      failure: 'a zone loses power',
      lowMs: worst.lowMs,
      highMs: worst.highMs,
      because: worst.because,
    },
  ]
}

/** Until Services stop using the pods of a lost worker. Fast failover covers only stateless ones. */
const predictServiceOutages = ({ cluster, timing }: OutageContext): OutageBudget[] => {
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
  const context: OutageContext = {
    cluster,
    timing,
    apiServers: apiServerCount(cluster),
    balancerCount: balancers(cluster).length,
  }

  const hasSeveralServers = context.apiServers > 1
  return [
    { failure: 'API server killed', ...predictKilledServer(context) },
    { failure: 'API server frozen', ...predictFrozenServer(context) },
    ...predictBalancerOutages(context),
    ...predictEtcdOutages(context),
    ...predictZoneOutage(context),
    ...(hasSeveralServers
      ? [{ failure: 'open connections to a lost machine', ...openConnectionMs(timing) }]
      : []),
    // With a hosted control plane, the Service sends pods to the proxy on their own node.
    ...(hasSeveralServers && cluster.hosted
      ? [{ failure: 'node of the host cluster loses power', ...predictLostHostNode(context) }]
      : []),
    ...(hasSeveralServers
      ? [{ failure: 'pods that use the Service kubernetes', ...predictPodApiOutage(context) }]
      : []),
    {
      failure: 'controller-manager killed',
      ...(hasSeveralServers ? controllersTakeoverMs(timing) : apiServerRestartMs()),
    },
    {
      failure: 'scheduler killed',
      ...(hasSeveralServers ? leaseTakeoverMs(timing) : apiServerRestartMs()),
    },
    ...predictServiceOutages(context),
    { failure: 'worker lost: its pods replaced', ...podReplacementMs(timing) },
    ...(hasCoredns(cluster) ? [{ failure: 'DNS pod lost', ...dnsPodLostMs() }] : []),
  ]
}
