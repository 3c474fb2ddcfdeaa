// A cluster's addresses and subnets in both IP families. IPv6 addresses are normalized to the short
// form that tools print. Lists have IPv4 first, which makes it the primary IP family in Kubernetes.

import { formatIpv6, normalizeIpv6, normalizeIpv6Subnet, parseIpv6 } from '../../base/ipv6.js'
import { type Cluster, listApiEndpointAddresses, type MachineSpec } from '../../model/cluster.js'
import { defaultIpv6Subnets } from '../../model/settings/ipv6.js'

export type Ipv6Subnets = Record<keyof typeof defaultIpv6Subnets, string>

export const isDualStack = ({ network }: Pick<Cluster, 'network'>): boolean =>
  network.ipv6 !== undefined

/** Undefined without dual stack. */
export const ipv6Subnets = ({
  network: { ipv6 },
}: Pick<Cluster, 'network'>): Ipv6Subnets | undefined =>
  ipv6 && {
    podSubnet: normalizeIpv6Subnet(ipv6.podSubnet ?? defaultIpv6Subnets.podSubnet),
    serviceSubnet: normalizeIpv6Subnet(ipv6.serviceSubnet ?? defaultIpv6Subnets.serviceSubnet),
  }

const listSubnets = (cluster: Cluster, field: keyof Ipv6Subnets): string[] =>
  [cluster.network[field], ipv6Subnets(cluster)?.[field] ?? []].flat()

export const podSubnets = (cluster: Cluster): string[] => listSubnets(cluster, 'podSubnet')

export const serviceSubnets = (cluster: Cluster): string[] => listSubnets(cluster, 'serviceSubnet')

/** The IPv6 address of a machine or of the endpoint. */
export const getIpv6Address = ({ ipv6Address }: { ipv6Address?: string }): string | undefined =>
  ipv6Address && normalizeIpv6(ipv6Address)

/** The IPv6 addresses of these machines or endpoints, skipping any without one. */
export const ipv6Addresses = (owners: readonly { ipv6Address?: string }[]): string[] =>
  owners.flatMap((owner) => getIpv6Address(owner) ?? [])

/** The addresses of the endpoint in both families. */
export const endpointAddresses = (cluster: Cluster): string[] => [
  ...listApiEndpointAddresses(cluster),
  ...ipv6Addresses([cluster.endpoint]),
]

export const nodeAddresses = (machine: MachineSpec): string[] => [
  machine.address,
  ...ipv6Addresses([machine]),
]

/** The distinct /64 subnets that the machines are in. */
export const ipv6MachineSubnets = ({ machines }: Cluster): string[] => [
  ...new Set(ipv6Addresses(machines).map((address) => normalizeIpv6Subnet(`${address}/64`))),
]

/**
 * Finds an address for a new lab machine: the first free one after the last machine's. Undefined
 * without dual stack.
 */
export const findFreeIpv6Address = ({ machines, endpoint }: Cluster): string | undefined => {
  const usedAddresses = ipv6Addresses([endpoint, ...machines]).map(parseIpv6)
  let next = usedAddresses.at(-1)
  if (next === undefined) return undefined

  while (usedAddresses.includes(next)) next++
  return formatIpv6(next)
}
