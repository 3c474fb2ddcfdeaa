import { type Cluster, hasVirtualIp, type MachineSpec } from '../../model/cluster.js'
import type { MachineFacts } from '../../model/observed.js'
import { problemError } from '../../model/problem.js'

/**
 * Finds the network interface that has the machine's address from the cluster file. The virtual IP
 * belongs there, and not on the first interface, which may be a NAT interface or a bridge. If there
 * is none, throws address-on-no-interface for a machine that needs the virtual IP, and returns ''
 * for any other.
 */
export const findNetworkInterface = (
  facts: MachineFacts,
  cluster: Cluster,
  { name, address, roles }: MachineSpec,
): string => {
  for (const [interfaceName, cidrs] of Object.entries(facts.addresses)) {
    if (cidrs.some((cidr) => cidr.split('/')[0] === address)) return interfaceName
  }

  if (hasVirtualIp(cluster) && roles.includes('balancer')) {
    throw problemError('address-on-no-interface', { address }, { machine: name })
  }

  return ''
}
