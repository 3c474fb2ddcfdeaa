import { hostAndPort } from '../client/kubeconfig.js'
import { vrrpInstancesOf } from '../doctor/keepalived/instances.js'
import { type Known, nodeAddressOf } from '../doctor/live/topology.js'
import { pacemakerAddressesOn } from '../doctor/pacemaker/hosts.js'
import { hasAddress, programOf } from '../model/survey.js'
import type { Live } from './survey-host.js'

/** The addresses that move between hosts. */
export const virtualIpsIn = ({ hosts, endpoint }: Known): string[] => [
  ...hosts.flatMap(({ files }) => vrrpInstancesOf(files).flatMap(({ addresses }) => addresses)),
  ...hosts.flatMap(pacemakerAddressesOn),
  ...(endpoint?.address && hosts.some((host) => programOf(host, 'kube-vip'))
    ? [endpoint.address]
    : []),
]

/**
 * The name of a host's node, and the address that its components advertise. That is never a virtual
 * IP.
 */
export const identityOf = (
  host: Live,
  { api }: Known,
  virtualIps: readonly string[],
): { name: string; address: string } => {
  const { live } = host
  const isHostAddress = (address: string | undefined): boolean =>
    address !== undefined && hasAddress(host, address) && !virtualIps.includes(address)

  const name = (
    programOf(host, 'kubelet')?.flags['hostname-override'] || live.hostname
  ).toLowerCase()
  const node =
    api?.nodes?.find(({ metadata }) => metadata.name === name) ??
    api?.nodes?.find((candidate) => isHostAddress(nodeAddressOf(candidate)))
  const etcdUrls = programOf(host, 'etcd')?.flags['advertise-client-urls']?.split(',') ?? []
  const interfaceAddresses =
    Object.values(live.addresses).find((list) =>
      list.some((cidr) => cidr.startsWith(`${live.address}/`)),
    ) ?? []

  const candidates = [
    programOf(host, 'kube-apiserver')?.flags['advertise-address'],
    node && nodeAddressOf(node),
    hostAndPort(etcdUrls.find((url) => !url.includes('//127.')))?.host,
    live.address,
    ...interfaceAddresses.map((cidr) => cidr.replace(/\/.*/, '')),
  ]

  return {
    name: node?.metadata.name ?? name,
    address: candidates.find(isHostAddress) ?? live.address,
  }
}
