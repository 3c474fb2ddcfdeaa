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

type Entry = { host: string; port: number }

/** A virtual IP on a host whose proxy leads to API servers. */
const balanced = ({ hosts }: Known): Entry[] =>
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
 * The address for clients: the most frequent one in kubeconfigs, or else kubeadm's, which can be
 * outdated, or else a virtual IP. An address of one API server counts only if there is no other.
 */
export const endpointOf = (discovery: Known): Discovery['endpoint'] => {
  const { hosts, api } = discovery
  const texts = [
    ...hosts.flatMap(({ files }) => files.map(({ text }) => text)),
    api?.configMaps['kube-proxy']?.['kubeconfig.conf'],
  ]
  const used = texts.flatMap((text) => serverIn(text) ?? [])

  const uses = ({ host, port }: Entry): number =>
    used.filter((one) => one.host === host && one.port === port).length

  const declared = recordedEndpointOf(discovery)
  const servers = apiServersOf(discovery).map(({ address, port }) => ({ host: address, port }))
  const all = [
    [declared ?? [], used].flat().toSorted((a, b) => uses(b) - uses(a)),
    balanced(discovery),
    hostAndPort(api?.server) ?? [],
  ].flat()

  const outside = all.filter(
    ({ host }) => !isLoopback(host) && !addressesOf(discovery, host).some(isLoopback),
  )
  const chosen = outside.find((one) => !onlyServerAt(discovery, one)) ?? outside[0] ?? servers[0]
  const [address] = chosen ? addressesOf(discovery, chosen.host) : []

  return chosen && { ...chosen, ...(address ? { address } : {}) }
}
