import type { CheckResult } from '../../model/check.js'
import { balancers, type Cluster, hasVirtualIp } from '../../model/cluster.js'
import type { Drift, Snapshot } from '../../model/snapshot.js'
import type { Part } from '../../observe/parts.js'
import { asText, evaluate } from './checks.js'
import { dueOf, type Records } from './due.js'
import { type Facts, seenAt } from './facts.js'
import { Holders } from './holders.js'
import { layersOf } from './layers.js'
import { getTopology } from './machines.js'

/** All that a watcher has seen. Its size does not grow with time. */
export interface Knowledge extends Records {
  cluster: Cluster
  /** The argument for commands, with a space before it, or empty. */
  file: string
  facts: Facts
  holders: Holders | undefined
  /** An unfinished restore. */
  restore: readonly CheckResult[]
  drift?: Drift | undefined
  /** By the work that has failed. */
  troubles: Map<string, string>
}

export const knowNothing = (cluster: Cluster, file: string): Knowledge => ({
  cluster,
  file,
  facts: {},
  holders: hasVirtualIp(cluster)
    ? new Holders(
        cluster.endpoint.address,
        balancers(cluster).map(({ name }) => name),
      )
    : undefined,
  restore: [],
  troubles: new Map(),
})

/** The snapshot at a time, and the parts behind its checks that do not hold. */
export const reduce = (
  knowledge: Knowledge,
  nowMs: number,
): { snapshot: Snapshot; doubted: ReadonlySet<Part> } => {
  const { cluster, facts, drift } = knowledge
  const { checks, doubted } = evaluate(cluster, facts, nowMs)
  const virtualIp = knowledge.holders?.at(nowMs)
  const lookedMs = Math.max(0, ...Object.values(facts).map(({ last }) => last?.seen.atMs ?? 0))
  const items = [...knowledge.restore.map((one) => asText(one, cluster)), ...checks]
  const files = facts['certificate-files']?.last

  const snapshot: Snapshot = {
    v: 1,
    atMs: nowMs,
    cluster: {
      name: cluster.name,
      version: cluster.kubernetesVersion,
      endpoint: `${cluster.endpoint.address}:${cluster.endpoint.port}`,
      balancer: cluster.balancer,
      observed: cluster.observed !== undefined,
      ...(knowledge.file ? { argument: knowledge.file.trim() } : {}),
      ...(cluster.hosted ? { hostedBy: cluster.hosted.host.name } : {}),
    },
    ...getTopology(cluster, facts),
    ...(virtualIp ? { virtualIp } : {}),
    layers: layersOf(cluster, facts, checks, virtualIp?.silent ?? [], nowMs),
    ...(lookedMs > 0 ? { checks: { ...seenAt(lookedMs, 10_000), items } } : {}),
    ...(files
      ? { due: { ...files.seen, items: dueOf(cluster, facts, knowledge, knowledge.file, nowMs) } }
      : {}),
    ...(drift ? { drift } : {}),
    troubles: [...knowledge.troubles.values()],
  }

  return { snapshot, doubted }
}

/**
 * Equal for two snapshots if the cluster has not changed between them: without times, latencies,
 * sizes and evidence.
 */
export const stateOf = ({ machines, virtualIp, endpoint, leases, checks }: Snapshot): string =>
  JSON.stringify([
    machines.map(({ ssh, apiServer, etcd, proxy, node }) => [
      ssh?.reachable,
      apiServer?.ready,
      etcd?.state,
      proxy?.backends,
      node?.ready,
    ]),
    [
      virtualIp?.holders,
      virtualIp?.silent,
      endpoint?.ready,
      leases?.items.map(({ holder }) => holder),
    ],
    checks?.items.map(({ verdict, machines }) => [verdict, machines]),
  ])
