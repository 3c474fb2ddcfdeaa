import { parseHostAndPort } from '../client/kubeconfig.js'
import { readVrrpInstances } from '../doctor/keepalived/instances.js'
import { type DiscoveredTopology, getNodeInternalIp } from '../doctor/live/topology.js'
import { listPacemakerAddresses } from '../doctor/pacemaker/hosts.js'
import { findConfiguredProcess, hasAddress } from '../model/discovery.js'
import { hasKubelet } from '../observe/stale-nodes.js'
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

  // A renamed machine can leave a stale Node with its host name or its address.
  const nodes = api?.nodes ?? []
  const matchingNodes = [
    ...nodes.filter(({ metadata }) => metadata.name === name),
    ...nodes.filter((candidate) => isHostAddress(getNodeInternalIp(candidate))),
  ]
  const node = matchingNodes.find(hasKubelet) ?? matchingNodes[0]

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
