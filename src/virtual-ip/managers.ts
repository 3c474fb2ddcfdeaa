import type { Cluster } from '../model/cluster.js'
import { keepalived } from './keepalived/manager.js'
import type { VirtualIpManager } from './manager.js'
import { pacemaker } from './pacemaker/manager.js'

export const managers: readonly VirtualIpManager[] = [keepalived, pacemaker]

/** Undefined for a cluster without a virtual IP. */
export const managerOf = ({ balancer }: Pick<Cluster, 'balancer'>): VirtualIpManager | undefined =>
  managers.find(({ id }) => balancer.endsWith(`-${id}`))
