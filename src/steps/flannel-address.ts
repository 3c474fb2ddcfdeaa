import type { Node } from '../drain/cordon.js'
import {
  balancers,
  type Cluster,
  entryAddresses,
  hasVirtualIp,
  type MachineSpec,
  nodes,
} from '../model/cluster.js'
import { declaredAnnotations } from './node-settings.js'

const chosen = 'flannel.alpha.coreos.com/node-public-ip'
const inUse = 'flannel.alpha.coreos.com/public-ip'

/** Flags with which the owner tells flannel its address. */
const ownChoice = /--(iface|public-ip)\b|FLANNELD_(IFACE|PUBLIC_IP)/

/**
 * The annotations of each node that tell flannel its address. From 0.28, flannel prefers a
 * permanent address to one from DHCP, and would take the virtual IP. All nodes get them, because
 * all must use the same network. There are none if no node can hold the virtual IP, or if flannel
 * uses another network than that of the cluster file.
 */
export const flannelAnnotations = (
  cluster: Cluster,
  seen: ReadonlyMap<string, Node>,
): ((machine: MachineSpec) => Record<string, string>) => {
  const { plugin } = cluster.network
  const mayBeFlannel =
    plugin.kind === 'manifest'
      ? plugin.text.includes('flannel') && !ownChoice.test(plugin.text)
      : plugin.kind !== 'routed'
  const isAtRisk =
    hasVirtualIp(cluster) && nodes(cluster).some((machine) => balancers(cluster).includes(machine))

  const usesOtherNetwork = ({ name, address }: MachineSpec): boolean => {
    const node = seen.get(name)
    const known = [address, ...entryAddresses(cluster)]
    const used = node?.metadata.annotations?.[chosen] ?? node?.metadata.annotations?.[inUse]

    return (
      used !== undefined &&
      !known.includes(used) &&
      !(node && declaredAnnotations(node).includes(chosen))
    )
  }

  const isNeeded = mayBeFlannel && isAtRisk && !nodes(cluster).some(usesOtherNetwork)
  return ({ address }) => (isNeeded ? { [chosen]: address } : {})
}
