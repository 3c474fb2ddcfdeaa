import { describeError } from '../base/describe-error.js'
import { type Resolve, resolveLocally } from '../base/resolve.js'
import type { CallOptions } from '../client/http-message.js'
import { type Cluster, isSameApiEndpoint, listApiEndpoints } from '../model/cluster.js'
import { apiEndpoints, userEndpointPort } from '../render/endpoint.js'
import { observeEndpoint } from './api-facts.js'
import type { Connections } from './connections.js'

/** What the endpoint's DNS name resolves to on this computer. */
export interface EndpointNameFacts {
  /** A lab has no name server, and its kubeconfig has no name. */
  isLab?: true
  /** Why the name has no address. */
  error?: string
  /** `fault` says why an address does not lead to the API, and is empty if it does. */
  addresses: { address: string; fault: string }[]
}

/**
 * Resolves the endpoint's DNS name and verifies that each address, such as that of a cloud load
 * balancer, serves this cluster's API. Skips the cluster's own addresses, which have their own
 * checks.
 */
export const observeEndpointName = async (
  cluster: Cluster,
  connections: Pick<Connections, 'apiAt'>,
  call: CallOptions & { deadlineMs: number },
  resolve: Resolve = resolveLocally,
): Promise<EndpointNameFacts> => {
  const { name = '' } = cluster.endpoint
  const clusterEndpoints = [...listApiEndpoints(cluster), ...apiEndpoints(cluster)]

  const testAddress = async (address: string): Promise<EndpointNameFacts['addresses'][number]> => {
    const endpoint = { address, port: userEndpointPort(cluster) }
    if (clusterEndpoints.some((clusterEndpoint) => isSameApiEndpoint(clusterEndpoint, endpoint))) {
      return { address, fault: '' }
    }

    const client = connections.apiAt(endpoint, name)
    const { ready, error = 'not ready' } = await observeEndpoint(client, call).finally(() =>
      client.close(),
    )

    return { address, fault: ready ? '' : error }
  }

  try {
    const addresses = await resolve(name)
    return { addresses: await Promise.all(addresses.map(testAddress)) }
  } catch (error) {
    call.signal?.throwIfAborted()
    return { addresses: [], error: describeError(error) }
  }
}
