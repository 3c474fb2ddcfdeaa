import {
  apiServerCount,
  balancers,
  type Cluster,
  etcdMachines,
  hasVirtualIp,
} from '../../model/cluster.js'
import type { Interrupted } from '../../model/plan.js'
import { nothing, type Span, slowestOf, span, unbounded } from '../../model/span.js'
import { getTiming } from '../timing.js'
import { apiServerRestartMs, apiServerStoppedMs } from './api-server.js'
import { addressMoveMs } from './entry.js'
import { etcdHandOverMs } from './etcd.js'

/**
 * Outage of new connections to the API while a planned change restarts these parts of one machine.
 */
export const plannedOutage = (cluster: Cluster, parts: ReadonlySet<Interrupted>): Span => {
  const timing = getTiming(cluster)
  const count = balancers(cluster).length

  const entry = (): Span => {
    if (!hasVirtualIp(cluster)) return nothing('every node has a proxy of its own')
    return count < 2 ? unbounded('there is no other balancer') : addressMoveMs(cluster, 'handOver')
  }

  return slowestOf(
    nothing('no component that serves users restarts'),
    ...(parts.has('entry') ? [entry()] : []),
    ...(parts.has('api-server')
      ? [apiServerCount(cluster) > 1 ? apiServerStoppedMs(timing) : apiServerRestartMs()]
      : []),
    ...(parts.has('etcd')
      ? [
          etcdMachines(cluster).length > 2
            ? etcdHandOverMs(timing)
            : span(
                1000,
                30_000,
                `${etcdMachines(cluster).length === 2 ? 'one of two etcd members' : 'the only etcd member'} restarts`,
              ),
        ]
      : []),
  )
}
