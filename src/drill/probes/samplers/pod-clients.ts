import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import type { MeasuredCluster } from '../measured-cluster.js'
import type { NodeReachability } from './from-nodes.js'
import { buildNodeAgents, buildPodAgents, discoverServiceQueries } from './in-cluster.js'
import type { AgentQuery } from './in-cluster-script.js'
import { type InClusterSampler, runAgents } from './request-agents.js'

/**
 * Starts a client on each worker, in the network namespace of its probe pod or, with `reach`, in
 * the host network. For `pace`, see pace.ts. Does nothing without workers. Never throws.
 */
export const startPodClients = (
  access: Pick<MeasuredCluster, 'cluster' | 'fleet' | 'connections'>,
  pace: number,
  reach?: NodeReachability,
): InClusterSampler & { pace: number } => {
  const { cluster, connections } = access
  const controller = new AbortController()
  const { signal } = controller
  let queries: readonly AgentQuery[] | undefined

  const discoverQueries = (): Promise<readonly AgentQuery[] | undefined> =>
    connections.anyServer
      .request((client) => discoverServiceQueries(client, cluster.network.dnsDomain, pace), signal)
      .catch(fallBackTo(undefined))

  void until(
    { everyMs: 500, withinMs: Number.POSITIVE_INFINITY, signal },
    discoverQueries,
    () => undefined,
  ).then((discoveredQueries) => {
    queries = discoveredQueries
  }, fallBackTo(undefined))

  const agents = runAgents(
    access,
    reach
      ? buildNodeAgents(reach, pace, () => queries)
      : buildPodAgents(cluster, pace, () => queries),
  )

  const stop = (): void => {
    controller.abort()
    agents.stop()
  }

  return { ...agents, pace, stop }
}
