import type { DiscoveredHost } from '../../model/discovery.js'
import { readVrrpInstances } from '../keepalived/instances.js'
import type { VrrpInstance } from '../keepalived/summary.js'
import { pacemakerHasEndpoint } from '../pacemaker/hosts.js'
import { readApiProxies } from '../proxy/api-proxies.js'
import type { ApiProxy } from '../proxy/summary.js'
import type { DiscoveredTopology } from './topology.js'

/** Finds the keepalived instance on a host that manages the control plane endpoint's virtual IP. */
export const findEndpointInstance = (
  { endpoint }: DiscoveredTopology,
  { files }: DiscoveredHost,
): VrrpInstance | undefined =>
  readVrrpInstances(files).find(({ addresses }) => addresses.includes(endpoint?.address ?? ''))

/** Tells whether keepalived or Pacemaker manages the endpoint's virtual IP on this host. */
export const findVirtualIpManager = (
  discovery: DiscoveredTopology,
  host: DiscoveredHost,
): 'keepalived' | 'pacemaker' | undefined => {
  if (findEndpointInstance(discovery, host)) return 'keepalived'
  return pacemakerHasEndpoint(discovery, host) ? 'pacemaker' : undefined
}

/** Finds the proxy on a host that serves the endpoint. The host may also proxy other clusters. */
export const findEndpointProxy = (
  { endpoint }: DiscoveredTopology,
  { files }: DiscoveredHost,
): ApiProxy | undefined => {
  const proxies = readApiProxies(files)

  const findListeningOn = (address: string | undefined): ApiProxy | undefined =>
    proxies.find(({ listeners }) =>
      listeners.some(
        (listener) => listener.address === address && listener.port === endpoint?.port,
      ),
    )

  return (
    findListeningOn(endpoint?.address) ??
    findListeningOn('*') ??
    (proxies.length === 1 ? proxies[0] : undefined)
  )
}
