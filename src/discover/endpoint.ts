import { hostAndPort, serverIn } from '../client/kubeconfig.js'
import { vrrpInstancesOf } from '../doctor/keepalived/instances.js'
import { recordedEndpointOf } from '../doctor/live/kubeadm-records.js'
import {
  addressesOf,
  apiServersOf,
  isLoopback,
  type Known,
  onlyServerAt,
} from '../doctor/live/topology.js'
import { pacemakerAddressesOn } from '../doctor/pacemaker/hosts.js'
import { apiProxiesOf } from '../doctor/proxy/api-proxies.js'
import type { Discovery } from '../model/survey.js'

type HostPort = { host: string; port: number }

/** The virtual IPs on which a proxy for the API servers listens. */
const findBalancedEndpoints = ({ hosts }: Known): HostPort[] =>
  hosts.flatMap((balancer) => {
    const { files } = balancer
    const addresses = [
      ...vrrpInstancesOf(files).flatMap((instance) => instance.addresses),
      ...pacemakerAddressesOn(balancer),
    ]
    const listeners = apiProxiesOf(files).flatMap((proxy) => proxy.listeners)

    return listeners.flatMap(({ address, port }) =>
      addresses.flatMap((host) =>
        port && ['*', host].includes(address ?? '') ? [{ host, port }] : [],
      ),
    )
  })

/**
 * Determines the control plane endpoint: the most frequent one in kubeconfigs, or else kubeadm's,
 * which can be outdated, or else a virtual IP. An address of one API server counts only if there is
 * no other.
 */
export const endpointOf = (discovery: Known): Discovery['endpoint'] => {
  const { hosts, api } = discovery
  const texts = [
    ...hosts.flatMap(({ files }) => files.map(({ text }) => text)),
    api?.configMaps['kube-proxy']?.['kubeconfig.conf'],
  ]
  const kubeconfigServers = texts.flatMap((text) => serverIn(text) ?? [])

  const countUses = ({ host, port }: HostPort): number =>
    kubeconfigServers.filter((candidate) => candidate.host === host && candidate.port === port)
      .length

  const kubeadmEndpoint = recordedEndpointOf(discovery)
  const servers = apiServersOf(discovery).map(({ address, port }) => ({ host: address, port }))
  const candidates = [
    [kubeadmEndpoint ?? [], kubeconfigServers]
      .flat()
      .toSorted((a, b) => countUses(b) - countUses(a)),
    findBalancedEndpoints(discovery),
    hostAndPort(api?.server) ?? [],
  ].flat()

  const routableCandidates = candidates.filter(
    ({ host }) => !isLoopback(host) && !addressesOf(discovery, host).some(isLoopback),
  )
  const endpoint =
    routableCandidates.find((candidate) => !onlyServerAt(discovery, candidate)) ??
    routableCandidates[0] ??
    servers[0]
  const [address] = endpoint ? addressesOf(discovery, endpoint.host) : []

  return endpoint && { ...endpoint, ...(address ? { address } : {}) }
}
