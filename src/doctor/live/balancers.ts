import type { DiscoveredHost } from '../../model/survey.js'
import { vrrpInstancesOf } from '../keepalived/instances.js'
import type { VrrpInstance } from '../keepalived/summary.js'
import { pacemakerHasEndpoint } from '../pacemaker/hosts.js'
import { apiProxiesOf } from '../proxy/api-proxies.js'
import type { ApiProxy } from '../proxy/summary.js'
import type { Known } from './topology.js'

/** The instance of keepalived on a host that has the address of the endpoint. */
export const instanceOn = (
  { endpoint }: Known,
  { files }: DiscoveredHost,
): VrrpInstance | undefined =>
  vrrpInstancesOf(files).find(({ addresses }) => addresses.includes(endpoint?.address ?? ''))

/** The program on a host that moves the address of the endpoint. */
export const moverOn = (
  discovery: Known,
  host: DiscoveredHost,
): 'keepalived' | 'pacemaker' | undefined => {
  if (instanceOn(discovery, host)) return 'keepalived'
  return pacemakerHasEndpoint(discovery, host) ? 'pacemaker' : undefined
}

/** The proxy on a host for the endpoint. A host can have further ones, for other clusters. */
export const proxyOn = ({ endpoint }: Known, { files }: DiscoveredHost): ApiProxy | undefined => {
  const all = apiProxiesOf(files)

  const at = (address: string | undefined): ApiProxy | undefined =>
    all.find(({ listeners }) =>
      listeners.some(
        (listener) => listener.address === address && listener.port === endpoint?.port,
      ),
    )

  return at(endpoint?.address) ?? at('*') ?? (all.length === 1 ? all[0] : undefined)
}
