import { getIpv6PodCidr } from '../../config/pod-cidr.js'
import { type Cluster, isRouted, type MachineSpec, nodes } from '../../model/cluster.js'
import { libexec, type ManagedFile } from '../../model/managed-file.js'
import { guestFile } from '../../package.js'
import { usesVxlan } from '../pod-network/model.js'
import { renderVxlanNextHop } from '../pod-network/render.js'
import { getIpv6Address, ipv6Addresses, ipv6Subnets } from './model.js'

export const ipv6PodRoutesPath = '/etc/quorate/pod-routes6'
export const ipv6ScriptPath = `${libexec}/network-ipv6`

/** Whether the machine forwards IPv6 packets to pods. */
export const forwardsIpv6 = (cluster: Cluster, machine: MachineSpec): boolean =>
  machine.ipv6Address !== undefined && nodes(cluster).some(({ name }) => name === machine.name)

/** Variables of guest/services/network-ipv6.sh and firewall.sh. */
export const ipv6Variables = (cluster: Cluster, machine: MachineSpec): Record<string, string> => {
  const subnets = ipv6Subnets(cluster)
  const address = getIpv6Address(machine)
  if (!subnets || !address) return {}

  const nodeVariables = {
    PODS6: subnets.podSubnet,
    ...(isRouted(cluster) ? { POD_SUBNET6: subnets.podSubnet } : {}),
  }

  return {
    ADDRESS6: address,
    MACHINES6: ipv6Addresses(cluster.machines).join(),
    ...(forwardsIpv6(cluster, machine) ? nodeVariables : {}),
  }
}

/** A node's IPv6 network script and pod routes. `unit` is the service that runs the script. */
export const ipv6Files = (cluster: Cluster, machine: MachineSpec, unit: string): ManagedFile[] => {
  if (!forwardsIpv6(cluster, machine)) return []

  const renderNextHop = (node: MachineSpec): string =>
    usesVxlan(cluster) ? renderVxlanNextHop(node, 6) : `via ${getIpv6Address(node)}`

  const renderRoute = (node: MachineSpec): string =>
    node.name === machine.name
      ? `unreachable ${getIpv6PodCidr(cluster, node)} metric 2000\n`
      : `${getIpv6PodCidr(cluster, node)} ${renderNextHop(node)}\n`

  return [
    { path: ipv6ScriptPath, content: guestFile('services/network-ipv6.sh'), mode: 0o755, unit },
    ...(isRouted(cluster)
      ? [
          {
            path: ipv6PodRoutesPath,
            content: nodes(cluster).map(renderRoute).join(''),
            unit,
          },
        ]
      : []),
  ]
}
