import { formatIpv6, parseIpv6, shortIpv6, shortIpv6Subnet } from '../../base/ipv6.js'
import { type Cluster, entryAddresses, type MachineSpec } from '../../model/cluster.js'
import { defaultIpv6Subnets } from '../../model/settings/ipv6.js'

// A file can spell an IPv6 address in several ways. These functions return the one that programs
// print. Lists have IPv4 first, which makes it the primary family of Kubernetes.

export type Ipv6Subnets = Record<keyof typeof defaultIpv6Subnets, string>

export const isDualStack = ({ network }: Pick<Cluster, 'network'>): boolean =>
  network.ipv6 !== undefined

/** Undefined without dual stack. */
export const ipv6Subnets = ({
  network: { ipv6 },
}: Pick<Cluster, 'network'>): Ipv6Subnets | undefined =>
  ipv6 && {
    podSubnet: shortIpv6Subnet(ipv6.podSubnet ?? defaultIpv6Subnets.podSubnet),
    serviceSubnet: shortIpv6Subnet(ipv6.serviceSubnet ?? defaultIpv6Subnets.serviceSubnet),
  }

const inBothFamilies = (cluster: Cluster, field: keyof Ipv6Subnets): string[] =>
  [cluster.network[field], ipv6Subnets(cluster)?.[field] ?? []].flat()

export const podSubnets = (cluster: Cluster): string[] => inBothFamilies(cluster, 'podSubnet')

export const serviceSubnets = (cluster: Cluster): string[] =>
  inBothFamilies(cluster, 'serviceSubnet')

/** The IPv6 address of a machine or of the endpoint. */
export const ipv6Of = ({ ipv6Address }: { ipv6Address?: string }): string | undefined =>
  ipv6Address && shortIpv6(ipv6Address)

/** Those of the machines or endpoints that have one. */
export const ipv6Addresses = (owners: readonly { ipv6Address?: string }[]): string[] =>
  owners.flatMap((owner) => ipv6Of(owner) ?? [])

/** The addresses of the endpoint in both families. */
export const endpointAddresses = (cluster: Cluster): string[] => [
  ...entryAddresses(cluster),
  ...ipv6Addresses([cluster.endpoint]),
]

export const nodeAddresses = (machine: MachineSpec): string[] => [
  machine.address,
  ...ipv6Addresses([machine]),
]

/** The /64 around each machine, each one once. */
export const ipv6MachineSubnets = ({ machines }: Cluster): string[] => [
  ...new Set(ipv6Addresses(machines).map((address) => shortIpv6Subnet(`${address}/64`))),
]

/**
 * For a new machine of a lab: the first free address after that of the last machine. Undefined
 * without dual stack.
 */
export const freeIpv6Address = ({ machines, endpoint }: Cluster): string | undefined => {
  const used = ipv6Addresses([endpoint, ...machines]).map(parseIpv6)
  let next = used.at(-1)
  if (next === undefined) return undefined

  while (used.includes(next)) next++
  return formatIpv6(next)
}
