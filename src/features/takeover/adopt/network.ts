import {
  formatAddress,
  parseAddress,
  parseCidr,
  subnetsOverlap,
  within,
} from '../../../base/ipv4.js'
import { defaults } from '../../../config/defaults.js'
import type { MachineSpec } from '../../../model/cluster.js'
import { type Draft, type Host, mappingIn } from './draft.js'
import { flagOf, type Manifest } from './manifest.js'

export interface Network {
  podSubnet: string
  serviceSubnet: string
  dnsDomain: string
}

/** Programs accept a CIDR with host bits. */
const aligned = (text: string): string => {
  const block = parseCidr(text)
  return block ? `${formatAddress(block.first)}/${block.length}` : text
}

/** The network plugin has the subnet if kubeadm was not told. */
const podSubnetOf = ({ discovery: { api } }: Draft, controllers: Manifest | undefined): unknown => {
  const { networking } = (mappingIn(api?.configMaps['kubeadm-config']?.ClusterConfiguration) ??
    {}) as { networking?: Partial<Network> }
  const containers: { env?: { name: string; value?: string }[] }[] =
    api?.daemonSets?.flatMap((set) => set.spec?.template?.spec?.containers ?? []) ?? []

  return (
    flagOf(controllers, 'cluster-cidr') ||
    networking?.podSubnet ||
    mappingIn(api?.configMaps['kube-proxy']?.['config.conf'])?.clusterCIDR ||
    api?.configMaps['cilium-config']?.['cluster-pool-ipv4-cidr'] ||
    containers.flatMap(({ env = [] }) => env).find(({ name }) => name === 'CALICO_IPV4POOL_CIDR')
      ?.value
  )
}

/**
 * The subnets that the programs use. After an obstacle, a default takes their place, so that the
 * other settings can be examined.
 */
export const networkOf = (
  draft: Draft,
  apiServers: readonly Manifest[],
  controllers: Manifest | undefined,
  dnsDomain: unknown,
): Network => {
  const subnet = (field: 'podSubnet' | 'serviceSubnet', found: unknown): string => {
    if (typeof found === 'string' && parseCidr(found)) return aligned(found)

    draft.obstacles.push(
      found
        ? {
            what: `${field} is ${found}, and quorate supports one IPv4 subnet`,
            next: 'go on with kubeadm',
          }
        : {
            what: `no program names the ${field}`,
            next: `add networking.${field} with the range in use: kubectl -n kube-system edit configmap kubeadm-config`,
          },
    )

    return defaults[field]
  }

  const services = new Set(apiServers.map((server) => flagOf(server, 'service-cluster-ip-range')))
  return {
    podSubnet: subnet('podSubnet', podSubnetOf(draft, controllers)),
    serviceSubnet: subnet('serviceSubnet', [...services].join(' and ')),
    dnsDomain: typeof dnsDomain === 'string' && dnsDomain ? dnsDomain : defaults.dnsDomain,
  }
}

const subnetOf = ({ live, machine }: Host): string =>
  aligned(
    Object.values(live.addresses)
      .flat()
      .find((one) => one.startsWith(`${machine.address}/`) && !one.endsWith('/32')) ??
      `${machine.address}/24`,
  )

/**
 * The subnet of the machines; one for each zone if the zones have their own; otherwise the smallest
 * that contains all.
 */
export const machineSubnets = (
  hosts: readonly Host[],
  machines: readonly MachineSpec[],
): { machineSubnet: string } | { zoneSubnets: Record<string, string> } => {
  const subnets = hosts.map(subnetOf)
  const zones = hosts.map(
    ({ name }) => machines.find((machine) => machine.name === name)?.zone ?? '',
  )
  const zoneSubnets = Object.fromEntries(zones.map((zone, i) => [zone, subnets[i] ?? '']))
  if (
    new Set(subnets).size > 1 &&
    zones.every((zone, i) => zone && zoneSubnets[zone] === subnets[i])
  ) {
    return { zoneSubnets }
  }

  const [address, length = '24'] = (subnets[0] ?? '').split('/')
  const candidates = Array.from({ length: Number(length) + 1 }, (_, i) =>
    aligned(`${address}/${Number(length) - i}`),
  )

  const containsAll = (subnet: string): boolean => {
    const block = parseCidr(subnet)
    return (
      block !== undefined &&
      hosts.every(({ machine }) => within(parseAddress(machine.address) ?? -1, block))
    )
  }

  return { machineSubnet: candidates.find(containsAll) ?? subnets[0] ?? '' }
}

/** kubeadm accepts a subnet that overlaps that of the machines. */
export const overlapOf = (
  { podSubnet, serviceSubnet }: Network,
  machineSubnet: string,
): string | undefined =>
  [podSubnet, serviceSubnet].find((one) => subnetsOverlap(one, machineSubnet))
