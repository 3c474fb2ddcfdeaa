import { parseHostAndPort } from '../client/kubeconfig.js'
import { readVrrpInstances } from '../doctor/keepalived/instances.js'
import { type DiscoveredTopology, getNodeInternalIp } from '../doctor/live/topology.js'
import { listPacemakerAddresses } from '../doctor/pacemaker/hosts.js'
import { findConfiguredProcess, hasAddress } from '../model/discovery.js'
import type { ReachedHost } from './host.js'

/** Lists the virtual IPs that keepalived, Pacemaker or kube-vip manage. */
export const listDiscoveredVirtualIps = ({ hosts, endpoint }: DiscoveredTopology): string[] => [
  ...hosts.flatMap(({ files }) => readVrrpInstances(files).flatMap(({ addresses }) => addresses)),
  ...hosts.flatMap(listPacemakerAddresses),
  ...(endpoint?.address && hosts.some((host) => findConfiguredProcess(host, 'kube-vip'))
    ? [endpoint.address]
    : []),
]

/**
 * The name of a host's node, and the address that its components advertise. That is never a virtual
 * IP.
 */
export const identifyHost = (
  host: ReachedHost,
  { api }: DiscoveredTopology,
  virtualIps: readonly string[],
): { name: string; address: string } => {
  const { live } = host
  const isHostAddress = (address: string | undefined): boolean =>
    address !== undefined && hasAddress(host, address) && !virtualIps.includes(address)

  const name = (
    findConfiguredProcess(host, 'kubelet')?.flags['hostname-override'] || live.hostname
  ).toLowerCase()
  const node =
    api?.nodes?.find(({ metadata }) => metadata.name === name) ??
    api?.nodes?.find((candidate) => isHostAddress(getNodeInternalIp(candidate)))
  const etcdUrls =
    findConfiguredProcess(host, 'etcd')?.flags['advertise-client-urls']?.split(',') ?? []
  const interfaceAddresses =
    Object.values(live.addresses).find((list) =>
      list.some((cidr) => cidr.startsWith(`${live.address}/`)),
    ) ?? []

  const candidates = [
    findConfiguredProcess(host, 'kube-apiserver')?.flags['advertise-address'],
    node && getNodeInternalIp(node),
    parseHostAndPort(etcdUrls.find((url) => !url.includes('//127.')))?.host,
    live.address,
    ...interfaceAddresses.map((cidr) => cidr.replace(/\/.*/, '')),
  ]

  return {
    name: node?.metadata.name ?? name,
    address: candidates.find(isHostAddress) ?? live.address,
  }
}
