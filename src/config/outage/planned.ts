import {
  apiServerCount,
  balancers,
  type Cluster,
  etcdMachines,
  hasVirtualIp,
} from '../../model/cluster.js'
import {
  combineParallel,
  noOutage,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../../model/outage-span.js'
import type { InterruptedService } from '../../model/plan.js'
import type { Timing } from '../../model/timing.js'
import { getTiming } from '../timing.js'
import { apiServerRestartMs, apiServerStoppedMs } from './api-server.js'
import { etcdHandOverMs } from './etcd.js'
import { addressMoveMs } from './virtual-ip.js'

const predictBalancerRestart = (cluster: Cluster): OutageSpan => {
  if (!hasVirtualIp(cluster)) return noOutage('every node has a proxy of its own')
  if (balancers(cluster).length < 2) return unboundedOutage('there is no other balancer')
  return addressMoveMs(cluster, 'handOver')
}

const predictApiServerRestart = (cluster: Cluster, timing: Timing): OutageSpan =>
  apiServerCount(cluster) > 1 ? apiServerStoppedMs(timing) : apiServerRestartMs()

const predictEtcdRestart = (cluster: Cluster, timing: Timing): OutageSpan => {
  const memberCount = etcdMachines(cluster).length
  if (memberCount > 2) return etcdHandOverMs(timing)

  const member = memberCount === 2 ? 'one of two etcd members' : 'the only etcd member'
  return span(1000, 30_000, `${member} restarts`)
}

/**
 * Outage of new connections to the API while a planned change restarts these services on one
 * machine.
 */
export const predictPlannedOutage = (
  cluster: Cluster,
  services: ReadonlySet<InterruptedService>,
): OutageSpan => {
  const timing = getTiming(cluster)

  const outages: OutageSpan[] = []
  // 'entry' is the API endpoint, which the load balancers serve.
  if (services.has('entry')) outages.push(predictBalancerRestart(cluster))
  if (services.has('api-server')) outages.push(predictApiServerRestart(cluster, timing))
  if (services.has('etcd')) outages.push(predictEtcdRestart(cluster, timing))

  return combineParallel(noOutage('no component that serves users restarts'), ...outages)
}
