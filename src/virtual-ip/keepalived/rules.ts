import type { VipRules } from '../rules.js'

export const rules: VipRules = {
  minBalancers: 1,
  // VRRP priorities start at 250 and decrease by 20. The minimum is 1.
  maxBalancers: 13,
  usesRouterIds: true,
  movesIpv6: true,
  unusableAddresses: () => [],
}
