import { parseAddress } from '../../base/ipv4.js'
import { problem } from '../../model/problem.js'
import type { VipRules } from '../rules.js'
import { getCorosyncNodeId } from './corosync.js'

export const rules: VipRules = {
  minBalancers: 3,
  maxBalancers: 16,
  usesRouterIds: false,
  movesIpv6: false,
  unusableAddresses: (balancers) => {
    // Other rules report addresses that are invalid or the same.
    const validBalancers = balancers.filter(({ address }) => parseAddress(address) !== undefined)
    return validBalancers.flatMap((machine, i) => {
      const id = getCorosyncNodeId(machine.address)
      const conflicting = validBalancers
        .slice(0, i)
        .find(
          (other) => getCorosyncNodeId(other.address) === id && other.address !== machine.address,
        )
      if (!conflicting && id !== 0) return []

      const reason = conflicting ? `which ${conflicting.name} has too` : 'which Corosync reserves'
      return [
        {
          machine,
          problem: problem('balancer-node-id-unusable', {
            name: machine.name,
            address: machine.address,
            id,
            why: reason,
          }),
        },
      ]
    })
  },
}
