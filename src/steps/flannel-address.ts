import type { Node } from '../client/kubernetes-node.js'
import {
  balancers,
  type Cluster,
  hasVirtualIp,
  listApiEndpointAddresses,
  type MachineSpec,
  nodes,
} from '../model/cluster.js'
import { listDeclaredAnnotations } from './node-settings.js'

const pinnedIpAnnotation = 'flannel.alpha.coreos.com/node-public-ip'
export const currentIpAnnotation = 'flannel.alpha.coreos.com/public-ip'

/** Flags and environment variables with which the user sets flannel's address. */
const userAddressSetting = /--(iface|public-ip)\b|FLANNELD_(IFACE|PUBLIC_IP)/

/**
 * Returns a function that gives the node annotations that pin flannel to a machine's own address.
 * By itself, flannel takes the interface of the default route, which may be a public one. Since
 * 0.28, it also prefers a permanent address to one from DHCP, and so would pick the virtual IP.
 *
 * Every node is annotated, because all must use the same network. No node is annotated if flannel
 * already uses a different network from the one in the cluster file.
 */
export const createFlannelAnnotator = (
  cluster: Cluster,
  liveNodes: ReadonlyMap<string, Node>,
): ((machine: MachineSpec) => Record<string, string>) => {
  const { plugin } = cluster.network
  const mayBeFlannel =
    plugin.kind === 'manifest'
      ? plugin.text.includes('flannel') && !userAddressSetting.test(plugin.text)
      : plugin.kind !== 'routed'
  const canNodeHoldVirtualIp =
    hasVirtualIp(cluster) && nodes(cluster).some((machine) => balancers(cluster).includes(machine))

  // The plugin of an adopted cluster has its interface already.
  const hasChosenInterface =
    cluster.keep !== undefined || userAddressSetting.test(JSON.stringify(cluster.addons ?? {}))
  const mayTakeWrongAddress = canNodeHoldVirtualIp || !hasChosenInterface

  const usesOtherNetwork = ({ name, address }: MachineSpec): boolean => {
    const node = liveNodes.get(name)
    const knownAddresses = [address, ...listApiEndpointAddresses(cluster)]
    const flannelAddress =
      node?.metadata.annotations?.[pinnedIpAnnotation] ??
      node?.metadata.annotations?.[currentIpAnnotation]

    if (!node || flannelAddress === undefined || knownAddresses.includes(flannelAddress)) {
      return false
    }

    const isSetByQuorate = listDeclaredAnnotations(node).includes(pinnedIpAnnotation)
    return !isSetByQuorate
  }

  const isNeeded = mayBeFlannel && mayTakeWrongAddress && !nodes(cluster).some(usesOtherNetwork)
  return ({ address }) => (isNeeded ? { [pinnedIpAnnotation]: address } : {})
}
