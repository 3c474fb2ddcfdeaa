import { pause } from '../../base/clock.js'
import { fallBackTo } from '../../base/trace.js'
import type { Cluster } from '../../model/cluster.js'
import type { ApiServerPool } from '../../observe/api-server-pool.js'
import { listComponentPods, observeHosted } from './observe.js'

/** Nodes on which the components of a hosted control plane run. */
export interface HostedPods {
  /** Node of a pod, including deleted pods that were observed before. */
  nodeOf(pod: string): string | undefined
  /** Nodes with a running API server, from the last request to the host cluster. */
  apiServers(): string[]
}

/**
 * Polling can be slow: pods rarely change their node, and the host cluster should not be loaded.
 */
const everyMs = 2000

/** Queries the host cluster repeatedly until the signal aborts. Never throws. */
export const followHostedPods = (
  cluster: Cluster,
  host: ApiServerPool,
  signal: AbortSignal,
): HostedPods => {
  const nodeByPod = new Map<string, string>()
  let apiServerNodes: string[] = []

  const poll = async (): Promise<void> => {
    while (!signal.aborted) {
      const facts = await observeHosted(cluster, host, { deadlineMs: everyMs, signal }).catch(
        fallBackTo(undefined),
      )
      for (const { name, node } of facts?.pods ?? []) {
        if (node !== undefined) nodeByPod.set(name, node)
      }
      if (facts) {
        apiServerNodes = listComponentPods(facts, 'kube-apiserver').flatMap(({ node, phase }) =>
          phase === 'Running' && node !== undefined ? [node] : [],
        )
      }

      await pause(everyMs, signal)
    }
  }

  void poll()
  return {
    nodeOf: (pod) => nodeByPod.get(pod),
    apiServers: () => [...new Set(apiServerNodes)].sort(),
  }
}
