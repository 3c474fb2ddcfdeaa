// Derives the pod, Service and machine subnets of a kubeadm cluster, for `quorate adopt`.

import {
  formatAddress,
  isInRange,
  parseAddress,
  parseCidr,
  subnetsOverlap,
} from '../../../base/ipv4.js'
import { defaults } from '../../../config/defaults.js'
import type { MachineSpec } from '../../../model/cluster.js'
import { type Draft, type Host, parseYamlMapping } from './draft.js'
import { getManifestFlag, type Manifest } from './manifest.js'

export interface Network {
  podSubnet: string
  serviceSubnet: string
  dnsDomain: string
}

/** Clears the host bits of a CIDR, which Kubernetes components tolerate. */
const normalizeCidr = (text: string): string => {
  const block = parseCidr(text)
  return block ? `${formatAddress(block.first)}/${block.length}` : text
}

/** Falls back to the network plugin's configuration if kubeadm was given no pod subnet. */
const findPodSubnet = (
  { discovery: { api } }: Draft,
  controllerManager: Manifest | undefined,
): unknown => {
  const { networking } = (parseYamlMapping(
    api?.configMaps['kubeadm-config']?.ClusterConfiguration,
  ) ?? {}) as { networking?: Partial<Network> }
  const containers: { env?: { name: string; value?: string }[] }[] =
    api?.daemonSets?.flatMap((daemonSet) => daemonSet.spec?.template?.spec?.containers ?? []) ?? []

  return (
    getManifestFlag(controllerManager, 'cluster-cidr') ||
    networking?.podSubnet ||
    parseYamlMapping(api?.configMaps['kube-proxy']?.['config.conf'])?.clusterCIDR ||
    api?.configMaps['cilium-config']?.['cluster-pool-ipv4-cidr'] ||
    containers.flatMap(({ env = [] }) => env).find(({ name }) => name === 'CALICO_IPV4POOL_CIDR')
      ?.value
  )
}

/**
 * Derives the subnets that the components use. An unusable subnet is recorded as an obstacle and
 * replaced by the default, so that the other settings can still be validated.
 */
export const deriveNetworkSettings = (
  draft: Draft,
  apiServers: readonly Manifest[],
  controllerManager: Manifest | undefined,
  dnsDomain: unknown,
): Network => {
  const resolveSubnet = (field: 'podSubnet' | 'serviceSubnet', value: unknown): string => {
    if (typeof value === 'string' && parseCidr(value)) return normalizeCidr(value)

    draft.obstacles.push(
      value
        ? {
            what: `${field} is ${value}, and quorate supports one IPv4 subnet`,
            next: 'go on with kubeadm',
          }
        : {
            what: `no component specifies the ${field}`,
            next: `add networking.${field} with the range in use: kubectl -n kube-system edit configmap kubeadm-config`,
          },
    )

    return defaults[field]
  }

  const serviceSubnets = new Set(
    apiServers.map((server) => getManifestFlag(server, 'service-cluster-ip-range')),
  )
  return {
    podSubnet: resolveSubnet('podSubnet', findPodSubnet(draft, controllerManager)),
    serviceSubnet: resolveSubnet('serviceSubnet', [...serviceSubnets].join(' and ')),
    dnsDomain: typeof dnsDomain === 'string' && dnsDomain ? dnsDomain : defaults.dnsDomain,
  }
}

const getHostSubnet = ({ live, machine }: Host): string =>
  normalizeCidr(
    Object.values(live.addresses)
      .flat()
      .find((cidr) => cidr.startsWith(`${machine.address}/`) && !cidr.endsWith('/32')) ??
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
  const subnets = hosts.map(getHostSubnet)
  const zones = hosts.map(
    ({ name }) => machines.find((machine) => machine.name === name)?.zone ?? '',
  )
  const zoneSubnets = Object.fromEntries(zones.map((zone, i) => [zone, subnets[i] ?? '']))
  const hasSubnetPerZone =
    new Set(subnets).size > 1 && zones.every((zone, i) => zone && zoneSubnets[zone] === subnets[i])
  if (hasSubnetPerZone) return { zoneSubnets }

  // Widen the first host's subnet bit by bit, until it contains all hosts.
  const [address, length = '24'] = (subnets[0] ?? '').split('/')
  const candidates = Array.from({ length: Number(length) + 1 }, (_, i) =>
    normalizeCidr(`${address}/${Number(length) - i}`),
  )

  const containsAll = (subnet: string): boolean => {
    const block = parseCidr(subnet)
    return (
      block !== undefined &&
      hosts.every(({ machine }) => isInRange(parseAddress(machine.address) ?? -1, block))
    )
  }

  return { machineSubnet: candidates.find(containsAll) ?? subnets[0] ?? '' }
}

/** Finds a pod or Service subnet that overlaps the machine subnet, which kubeadm allows. */
export const findOverlappingSubnet = (
  { podSubnet, serviceSubnet }: Network,
  machineSubnet: string,
): string | undefined =>
  [podSubnet, serviceSubnet].find((cidr) => subnetsOverlap(cidr, machineSubnet))
