import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import type { MeasuredCluster } from '../measured-cluster.js'
import type { NodeReach } from './from-nodes.js'
import { asksOf, nodeAgents, podAgents } from './in-cluster.js'
import type { Query } from './in-cluster-script.js'
import { type InClusterSampler, runAgents } from './request-agents.js'

/**
 * Starts clients in the network of a pod on each worker, or with `reach` in that of the workers, at
 * a pace of pace.ts. Does nothing without workers. Never throws.
 */
export const startPodClients = (
  access: Pick<MeasuredCluster, 'cluster' | 'fleet' | 'connections'>,
  pace: number,
  reach?: NodeReach,
): InClusterSampler & { pace: number } => {
  const { cluster, connections } = access
  const over = new AbortController()
  const { signal } = over
  let asks: readonly Query[] | undefined

  const learn = (): Promise<readonly Query[] | undefined> =>
    connections.anyServer
      .ask((client) => asksOf(client, cluster.network.dnsDomain, pace), signal)
      .catch(fallBackTo(undefined))

  void until(
    { everyMs: 500, withinMs: Number.POSITIVE_INFINITY, signal },
    learn,
    () => undefined,
  ).then((found) => {
    asks = found
  }, fallBackTo(undefined))

  const agents = runAgents(
    access,
    reach ? nodeAgents(reach, pace, () => asks) : podAgents(cluster, pace, () => asks),
  )

  const stop = (): void => {
    over.abort()
    agents.stop()
  }

  return { ...agents, pace, stop }
}
