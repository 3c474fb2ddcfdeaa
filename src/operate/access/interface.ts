import { type Cluster, hasVirtualIp, type MachineSpec } from '../../model/cluster.js'
import type { MachineFacts } from '../../model/observed.js'
import { problemError } from '../../model/problem.js'

/**
 * The interface with the host's address from the file, to which the virtual IP must be added. The
 * first interface may be another one, such as a NAT interface or a bridge. Throws
 * address-on-no-interface if the machine needs a virtual IP and there is none. Other machines do
 * not use it, and it may be ''.
 */
export const interfaceOf = (
  facts: MachineFacts,
  cluster: Cluster,
  { name, address, roles }: MachineSpec,
): string => {
  const [found] =
    Object.entries(facts.addresses).find(([, list]) =>
      list.some((one) => one.split('/')[0] === address),
    ) ?? []
  if (found === undefined && hasVirtualIp(cluster) && roles.includes('balancer')) {
    throw problemError('address-on-no-interface', { address }, { machine: name })
  }

  return found ?? ''
}
