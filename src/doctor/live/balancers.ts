import type { DiscoveredHost } from '../../model/survey.js'
import { vrrpInstancesOf } from '../keepalived/instances.js'
import type { VrrpInstance } from '../keepalived/summary.js'
import { pacemakerHasEndpoint } from '../pacemaker/hosts.js'
import { apiProxiesOf } from '../proxy/api-proxies.js'
import type { ApiProxy } from '../proxy/summary.js'
import type { Known } from './topology.js'

/** Finds the keepalived instance on a host that manages the endpoint's address. */
export const instanceOn = (
  { endpoint }: Known,
  { files }: DiscoveredHost,
): VrrpInstance | undefined =>
  vrrpInstancesOf(files).find(({ addresses }) => addresses.includes(endpoint?.address ?? ''))

/** Finds the component on a host that moves the endpoint's address between machines. */
export const moverOn = (
  discovery: Known,
  host: DiscoveredHost,
): 'keepalived' | 'pacemaker' | undefined => {
  if (instanceOn(discovery, host)) return 'keepalived'
  return pacemakerHasEndpoint(discovery, host) ? 'pacemaker' : undefined
}

/** Finds the proxy on a host that serves the endpoint. The host may also proxy other clusters. */
export const proxyOn = ({ endpoint }: Known, { files }: DiscoveredHost): ApiProxy | undefined => {
  const proxies = apiProxiesOf(files)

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
