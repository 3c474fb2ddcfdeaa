import { formatAddress, parseAddress } from '../base/ipv4.js'
import { formatIpv6, parseIpv6Subnet } from '../base/ipv6.js'
import { ipv6Subnets } from '../features/dual-stack/model.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'

const toNumber = (address: string): number => parseAddress(address) ?? 0

/**
 * Caches the results by subnets: every node has a route to every other one, so n results are needed
 * n² times.
 */
const cache = new Map<string, Map<string, string>>()

/**
 * The pod /24 of a node. Its offset in the pod subnet is the offset of the machine's address in the
 * machine subnet (10.99.0.21 -> 10.244.21.0/24). So it needs no stored state and does not depend on
 * other machines.
 */
export const getNodePodCidr = ({ network }: Cluster, { address }: MachineSpec): string => {
  const subnets = `${network.machineSubnet} ${network.podSubnet}`
  const cidrsByAddress = cache.get(subnets) ?? new Map<string, string>()
  cache.set(subnets, cidrsByAddress)

  const cidr = cidrsByAddress.get(address) ?? calculatePodCidr(network, address)
  cidrsByAddress.set(address, cidr)
  return cidr
}

/** The offset of a machine's address in the machine subnet. */
export const podSubnetNumber = (
  { network }: Pick<Cluster, 'network'>,
  { address }: Pick<MachineSpec, 'address'>,
): number => {
  const [machineBase = '0.0.0.0', length = '24'] = network.machineSubnet.split('/')
  return (toNumber(address) - toNumber(machineBase)) % 2 ** (32 - Number(length))
}

const calculatePodCidr = (network: Cluster['network'], address: string): string => {
  const [podBase = '0.0.0.0'] = network.podSubnet.split('/')
  return `${formatAddress(toNumber(podBase) + podSubnetNumber({ network }, { address }) * 256)}/24`
}

/** The /64 of a node, with the same offset as its /24. Undefined without dual stack. */
export const getIpv6PodCidr = (cluster: Cluster, machine: MachineSpec): string | undefined => {
  const pods = parseIpv6Subnet(ipv6Subnets(cluster)?.podSubnet ?? '')
  return pods && `${formatIpv6(pods.first + (BigInt(podSubnetNumber(cluster, machine)) << 64n))}/64`
}

/** `spec.podCIDRs` of a node. */
export const listPodCidrs = (cluster: Cluster, machine: MachineSpec): string[] =>
  [getNodePodCidr(cluster, machine), getIpv6PodCidr(cluster, machine) ?? []].flat()
