import type { VipRules } from '../rules.js'

export const rules: VipRules = {
  fewestBalancers: 1,
  // VRRP priorities start at 250 and decrease by 20. The minimum is 1.
  mostBalancers: 13,
  usesRouterIds: true,
  movesIpv6: true,
  unusableAddresses: () => [],
}
