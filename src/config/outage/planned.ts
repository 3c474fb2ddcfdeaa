import {
  apiServerCount,
  balancers,
  type Cluster,
  etcdMachines,
  hasVirtualIp,
} from '../../model/cluster.js'
import type { Interrupted } from '../../model/plan.js'
import { nothing, type Span, slowestOf, span, unbounded } from '../../model/span.js'
import type { Timing } from '../../model/timing.js'
import { getTiming } from '../timing.js'
import { apiServerRestartMs, apiServerStoppedMs } from './api-server.js'
import { addressMoveMs } from './entry.js'
import { etcdHandOverMs } from './etcd.js'

const predictBalancerRestart = (cluster: Cluster): Span => {
  if (!hasVirtualIp(cluster)) return nothing('every node has a proxy of its own')
  if (balancers(cluster).length < 2) return unbounded('there is no other balancer')
  return addressMoveMs(cluster, 'handOver')
}

const predictApiServerRestart = (cluster: Cluster, timing: Timing): Span =>
  apiServerCount(cluster) > 1 ? apiServerStoppedMs(timing) : apiServerRestartMs()

const predictEtcdRestart = (cluster: Cluster, timing: Timing): Span => {
  const memberCount = etcdMachines(cluster).length
  if (memberCount > 2) return etcdHandOverMs(timing)

  const member = memberCount === 2 ? 'one of two etcd members' : 'the only etcd member'
  return span(1000, 30_000, `${member} restarts`)
}

/**
 * Outage of new connections to the API while a planned change restarts these parts of one machine.
 */
export const plannedOutage = (cluster: Cluster, parts: ReadonlySet<Interrupted>): Span => {
  const timing = getTiming(cluster)

  const outages: Span[] = []
  if (parts.has('entry')) outages.push(predictBalancerRestart(cluster))
  if (parts.has('api-server')) outages.push(predictApiServerRestart(cluster, timing))
  if (parts.has('etcd')) outages.push(predictEtcdRestart(cluster, timing))

  return slowestOf(nothing('no component that serves users restarts'), ...outages)
}
