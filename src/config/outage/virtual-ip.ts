// Formulas for the expected outage when a load balancer fails. The "holder" is the balancer that
// has the virtual IP, and the "manager" that moves it is keepalived or Pacemaker.

import { balancers, type Cluster } from '../../model/cluster.js'
import {
  combineSequential,
  noOutage,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../../model/outage-span.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import type { VipManagerFailure } from '../../virtual-ip/outages.js'
import { getTiming } from '../timing.js'

const noAddress = noOutage('the cluster has no virtual IP')

/** The virtual IP has to move to another balancer. */
export const addressMoveMs = (
  cluster: Cluster,
  cause: 'holderLost' | 'handOver' | 'proxyStopped' | 'proxyFrozen',
): OutageSpan => {
  const manager = getVipManager(cluster)
  const count = balancers(cluster).length
  if (!manager || count < 2) return unboundedOutage('no other balancer takes the address')
  return manager.outages[cause](getTiming(cluster), count)
}

/**
 * The holder of the virtual IP is cut off. guest/services/reach-watch.pl needs four full rounds to
 * detect that. Then the proxy's health check fails, as if the proxy had stopped.
 */
export const holderCutOffMs = (cluster: Cluster): OutageSpan => {
  if (cluster.observed) {
    return unboundedOutage('nothing is known to take the address from a holder that is cut off')
  }

  const { connectMs } = getTiming(cluster)
  const detection = span(
    4 * connectMs,
    5 * connectMs,
    `4 attempts of ${connectMs} ms without a response`,
  )

  return combineSequential(detection, addressMoveMs(cluster, 'proxyStopped'))
}

/**
 * The holder receives no packets, but still sends. Before it releases the virtual IP, it queries an
 * API server on its own machine, which waits for etcd.
 */
export const holderDeafMs = (cluster: Cluster): OutageSpan => {
  const timing = getTiming(cluster)
  const machines = balancers(cluster)
  const managerOutage =
    machines.length > 1
      ? getVipManager(cluster)?.outages.holderDeaf?.(timing, machines.length)
      : undefined
  if (managerOutage) return managerOutage
  if (!machines.some(({ roles }) => roles.includes('control-plane'))) return holderCutOffMs(cluster)

  return combineSequential(
    holderCutOffMs(cluster),
    span(0, timing.etcd.readyCheckMs + timing.connectMs, '/readyz of its own API server'),
  )
}

/** A machine that is not a balancer announces the virtual IP. */
export const addressClaimedMs = (cluster: Cluster): OutageSpan =>
  getVipManager(cluster)?.outages.claimed(getTiming(cluster), balancers(cluster).length) ??
  noAddress

/** A component of the virtual IP manager fails, or its traffic is dropped. */
export const managerLostMs = (cluster: Cluster, loss: VipManagerFailure): OutageSpan =>
  getVipManager(cluster)?.outages.own[loss]?.(getTiming(cluster), balancers(cluster).length) ??
  noOutage('the cluster has no such component')

/**
 * The proxy is killed, and systemd restarts it 10 ms later. systemd keeps haproxy's listening
 * socket open, so new connections wait (measured 0.08 to 0.36 s under CPU contention). nginx has no
 * such socket, so they are rejected for that time. Open connections are closed in both cases.
 */
export const proxyKilledMs = (keepsSocketOpen: boolean): OutageSpan =>
  span(
    0,
    500,
    keepsSocketOpen
      ? 'connections wait in the listening socket until the proxy has restarted'
      : 'refused until systemd has restarted the proxy',
  )
