import { looksLikeLoopback } from '../base/host.js'
import { findKubeconfigServer, parseHostAndPort } from '../client/kubeconfig.js'
import { readVrrpInstances } from '../doctor/keepalived/instances.js'
import { getRecordedEndpoint } from '../doctor/live/kubeadm-records.js'
import {
  type DiscoveredTopology,
  findSoleApiServer,
  getResolvedAddresses,
  listDiscoveredApiServers,
} from '../doctor/live/topology.js'
import { listPacemakerAddresses } from '../doctor/pacemaker/hosts.js'
import { readApiProxies } from '../doctor/proxy/api-proxies.js'
import type { Discovery } from '../model/discovery.js'

type HostPort = { host: string; port: number }

/** The virtual IPs on which a proxy for the API servers listens. */
const findBalancedEndpoints = ({ hosts }: DiscoveredTopology): HostPort[] =>
  hosts.flatMap((balancer) => {
    const { files } = balancer
    const addresses = [
      ...readVrrpInstances(files).flatMap((instance) => instance.addresses),
      ...listPacemakerAddresses(balancer),
    ]
    const listeners = readApiProxies(files).flatMap((proxy) => proxy.listeners)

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
export const discoverEndpoint = (discovery: DiscoveredTopology): Discovery['endpoint'] => {
  const { hosts, api } = discovery
  const texts = [
    ...hosts.flatMap(({ files }) => files.map(({ text }) => text)),
    api?.configMaps['kube-proxy']?.['kubeconfig.conf'],
  ]
  const kubeconfigServers = texts.flatMap((text) => findKubeconfigServer(text) ?? [])

  const countUses = ({ host, port }: HostPort): number =>
    kubeconfigServers.filter((candidate) => candidate.host === host && candidate.port === port)
      .length

  const kubeadmEndpoint = getRecordedEndpoint(discovery)
  const servers = listDiscoveredApiServers(discovery).map(({ address, port }) => ({
    host: address,
    port,
  }))
  const candidates = [
    [kubeadmEndpoint ?? [], kubeconfigServers]
      .flat()
      .toSorted((a, b) => countUses(b) - countUses(a)),
    findBalancedEndpoints(discovery),
    parseHostAndPort(api?.server) ?? [],
  ].flat()

  const routableCandidates = candidates.filter(
    ({ host }) =>
      !looksLikeLoopback(host) && !getResolvedAddresses(discovery, host).some(looksLikeLoopback),
  )
  const endpoint =
    routableCandidates.find((candidate) => !findSoleApiServer(discovery, candidate)) ??
    routableCandidates[0] ??
    servers[0]
  const [address] = endpoint ? getResolvedAddresses(discovery, endpoint.host) : []

  return endpoint && { ...endpoint, ...(address ? { address } : {}) }
}
