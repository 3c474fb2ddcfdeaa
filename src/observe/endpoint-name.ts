import { describeError } from '../base/reason.js'
import { type Resolve, resolveHere } from '../base/resolve.js'
import type { CallOptions } from '../client/http.js'
import { type Cluster, entriesOf, sameEntry } from '../model/cluster.js'
import { apiEndpoints, userEndpointPort } from '../render/endpoint.js'
import { observeEndpoint } from './api-facts.js'
import type { Connections } from './connections.js'

/** Where the name of the endpoint leads from this computer. */
export interface NameFacts {
  /** A lab has no name server, and its kubeconfig has no name. */
  isLab?: true
  /** Why the name has no address. */
  error?: string
  /** `fault` says why an address does not lead to the API, and is empty if it does. */
  addresses: { address: string; fault: string }[]
}

/**
 * Addresses of the cluster itself have their own checks. Any other, such as that of a cloud
 * balancer, must prove that it leads to this API.
 */
export const observeName = async (
  cluster: Cluster,
  connections: Pick<Connections, 'apiAt'>,
  call: CallOptions & { deadlineMs: number },
  resolve: Resolve = resolveHere,
): Promise<NameFacts> => {
  const { name = '' } = cluster.endpoint
  const own = [...entriesOf(cluster), ...apiEndpoints(cluster)]

  const query = async (address: string): Promise<NameFacts['addresses'][number]> => {
    const entry = { address, port: userEndpointPort(cluster) }
    if (own.some((one) => sameEntry(one, entry))) return { address, fault: '' }

    const client = connections.apiAt(entry, name)
    const { ready, error = 'not ready' } = await observeEndpoint(client, call).finally(() =>
      client.close(),
    )

    return { address, fault: ready ? '' : error }
  }

  try {
    return { addresses: await Promise.all((await resolve(name)).map(query)) }
  } catch (error) {
    call.signal?.throwIfAborted()
    return { addresses: [], error: describeError(error) }
  }
}
