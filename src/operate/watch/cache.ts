// Builds the snapshots for the dashboard and the exporter from the watcher's latest observations. A
// "part" is one separately polled aspect of the cluster, such as etcd or the nodes.

import type { CheckResult } from '../../model/check.js'
import { balancers, type Cluster, hasVirtualIp } from '../../model/cluster.js'
import type { Drift, Snapshot } from '../../model/snapshot.js'
import type { Part } from '../../observe/parts.js'
import { evaluateWatchedChecks, toWatchedCheck } from './checks.js'
import { listDueMaintenance, type MaintenanceRecords } from './due.js'
import { type Facts, getFreshness } from './facts.js'
import { HolderTracker } from './holders.js'
import type { ImpactPoll } from './impact.js'
import { buildWatchedLayers } from './layers.js'
import { buildWatchedTopology } from './machines.js'

/**
 * The watcher's latest observations, from which snapshots are built. It does not grow over time.
 */
export interface WatchCache extends MaintenanceRecords {
  cluster: Cluster
  /** The cluster file argument for suggested commands. It is empty or starts with a space. */
  file: string
  facts: Facts
  /** Tracks which load balancers have the virtual IP. Undefined if the cluster has none. */
  holders: HolderTracker | undefined
  /** An unfinished restore. */
  restore: readonly CheckResult[]
  /** The differences between the cluster and its file. */
  drift?: Drift | undefined
  /** What would go down with each node and zone. */
  impactPoll?: ImpactPoll
  /** The watcher's own errors, keyed by the action that failed. */
  troubles: Map<string, string>
}

const createHolderTracker = (cluster: Cluster): HolderTracker | undefined => {
  if (!hasVirtualIp(cluster)) return undefined

  const balancerNames = balancers(cluster).map(({ name }) => name)
  return new HolderTracker(cluster.endpoint.address, balancerNames)
}

export const createWatchCache = (cluster: Cluster, file: string): WatchCache => ({
  cluster,
  file,
  facts: {},
  holders: createHolderTracker(cluster),
  restore: [],
  troubles: new Map(),
})

/** Builds the snapshot for a point in time. Also returns the parts whose checks do not pass. */
export const buildWatchSnapshot = (
  cache: WatchCache,
  nowMs: number,
): { snapshot: Snapshot; suspectParts: ReadonlySet<Part> } => {
  const { cluster, facts, drift, impactPoll } = cache
  const { checks, suspectParts } = evaluateWatchedChecks(cluster, facts, nowMs)
  const virtualIp = cache.holders?.at(nowMs)

  const lastPollMs = Math.max(0, ...Object.values(facts).map(({ last }) => last?.seen.atMs ?? 0))
  const items = [...cache.restore.map((check) => toWatchedCheck(check, cluster)), ...checks]
  const certificateFiles = facts['certificate-files']?.last

  const snapshot: Snapshot = {
    v: 1,
    atMs: nowMs,
    cluster: {
      name: cluster.name,
      version: cluster.kubernetesVersion,
      endpoint: `${cluster.endpoint.address}:${cluster.endpoint.port}`,
      balancer: cluster.balancer,
      observed: cluster.observed !== undefined,
      ...(cache.file ? { argument: cache.file.trim() } : {}),
      ...(cluster.hosted ? { hostedBy: cluster.hosted.host.name } : {}),
    },
    ...buildWatchedTopology(cluster, facts),
    ...(virtualIp ? { virtualIp } : {}),
    layers: buildWatchedLayers(cluster, facts, checks, virtualIp?.silent ?? [], nowMs),
    ...(lastPollMs > 0 ? { checks: { ...getFreshness(lastPollMs, 10_000), items } } : {}),
    ...(certificateFiles
      ? {
          due: {
            ...certificateFiles.seen,
            items: listDueMaintenance(cluster, facts, cache, cache.file, nowMs),
          },
        }
      : {}),
    ...(drift ? { drift } : {}),
    ...(impactPoll ? { impact: impactPoll.impact } : {}),
    troubles: [...cache.troubles.values()],
  }

  return { snapshot, suspectParts }
}

/**
 * Returns a string that is equal for two snapshots if the cluster has not changed between them. It
 * ignores times, latencies, sizes and evidence.
 */
export const fingerprintSnapshot = ({
  machines,
  virtualIp,
  endpoint,
  leases,
  checks,
}: Snapshot): string => {
  const machineStates = machines.map(({ ssh, apiServer, etcd, proxy, node }) => [
    ssh?.reachable,
    apiServer?.ready,
    etcd?.state,
    proxy?.backends,
    node?.ready,
  ])
  const leaders = leases?.items.map(({ holder }) => holder)
  const clusterState = [virtualIp?.holders, virtualIp?.silent, endpoint?.ready, leaders]
  const verdicts = checks?.items.map((check) => [check.verdict, check.machines])

  return JSON.stringify([machineStates, clusterState, verdicts])
}
