import { until } from '../../../base/until.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { isTransient } from '../../../client/kubernetes-error.js'
import { problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { requireHostAccess } from './host-nodes.js'

/** The API servers of the host cluster may restart meanwhile. */
const hostTimeoutMs = 60_000
const everyMs = 1000

/**
 * Queries the host cluster, and retries while no API server responds. Throws
 * host-cluster-unreachable, or the error of the last response.
 */
export const queryHost = <T extends object>(
  ctx: StepContext,
  request: (client: KubernetesClient) => Promise<T>,
): Promise<T> => {
  const host = requireHostAccess(ctx)

  const query = async (): Promise<T | undefined> => {
    const client = await host.api(5000)
    return client && request(client)
  }

  return until(
    {
      waitsFor: `the API of the host cluster ${host.cluster.name}`,
      everyMs,
      withinMs: hostTimeoutMs,
      signal: ctx.signal,
      isTransient,
    },
    query,
    (lastError) => {
      throw (
        lastError ??
        problemError('host-cluster-unreachable', {
          host: host.cluster.name,
          seconds: hostTimeoutMs / 1000,
        })
      )
    },
  )
}
