import { balancers, type Cluster } from '../../model/cluster.js'
import { nothing, type Span, span, unbounded } from '../../model/span.js'
import { managerOf } from '../../virtual-ip/managers.js'
import type { OwnLoss } from '../../virtual-ip/outages.js'
import { timingOf } from '../timing.js'

const noAddress = nothing('the cluster has no virtual IP')

/** The virtual IP has to move to another balancer. */
export const addressMoveMs = (cluster: Cluster, why: 'holderLost' | 'holderDeaf' | 'handOver' | 'proxyStopped' | 'proxyFrozen'): Span => {
  const manager = managerOf(cluster)
  const count = balancers(cluster).length
  if (!manager || count < 2) return unbounded('no other balancer takes the address')
  return manager.outages[why](timingOf(cluster), count)
}

/** A machine that is not a balancer announces the virtual IP. */
export const addressClaimedMs = (cluster: Cluster): Span =>
  managerOf(cluster)?.outages.claimed(timingOf(cluster), balancers(cluster).length) ?? noAddress

/** A program or the traffic of what moves the virtual IP is lost. */
export const managerLostMs = (cluster: Cluster, loss: OwnLoss): Span =>
  managerOf(cluster)?.outages.own[loss]?.(timingOf(cluster), balancers(cluster).length) ?? nothing('the cluster has no such program')

/**
 * The proxy is killed, and systemd restarts it 10 ms later. systemd keeps haproxy's listening socket open, so new connections wait
 * (measured 0.08 to 0.36 s under CPU contention). nginx has no such socket, so they are rejected for that time. Open connections are closed
 * in both cases.
 */
export const proxyKilledMs = (held: boolean): Span =>
  span(
    0,
    500,
    held ? 'connections wait in the listening socket until the proxy has restarted' : 'refused until systemd has restarted the proxy',
  )
