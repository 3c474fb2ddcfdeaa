import type { Cluster } from '../model/cluster.js'
import { keepalived } from './keepalived/manager.js'
import type { VirtualIpManager } from './manager.js'
import { pacemaker } from './pacemaker/manager.js'

export const managers: readonly VirtualIpManager[] = [keepalived, pacemaker]

/** Undefined for a cluster without a virtual IP. */
export const getVipManager = ({ balancer }: { balancer: string }): VirtualIpManager | undefined =>
  managers.find(({ id }) => balancer.endsWith(`-${id}`))

type BalancerSetting = Pick<Cluster, 'balancer'>

/** How many of this number of balancers must work, so that clients reach the API. */
export const neededBalancers = (cluster: BalancerSetting, count: number): number =>
  getVipManager(cluster)?.needed(count) ?? 1

/** Whether the balancers vote, so that a single one does not suffice. */
export const decidesByMajority = (cluster: BalancerSetting): boolean =>
  neededBalancers(cluster, 3) > 1

export const usesRouterIds = (cluster: BalancerSetting): boolean =>
  getVipManager(cluster)?.rules.usesRouterIds ?? false
