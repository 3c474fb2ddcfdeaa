import type { MachineSpec } from '../model/cluster.js'
import type { Problem } from '../model/problem.js'

/** What a virtual IP manager (keepalived or Pacemaker) requires of a cluster file. */
export interface VipRules {
  minBalancers: number
  maxBalancers: number
  /** Whether `virtualRouterId` has an effect. */
  usesRouterIds: boolean
  /** Whether it can move `endpoint.ipv6Address` together with the virtual IP. */
  movesIpv6: boolean
  /** The balancers whose address the manager cannot use. */
  unusableAddresses: (
    balancers: readonly MachineSpec[],
  ) => { machine: MachineSpec; problem: Problem }[]
}
