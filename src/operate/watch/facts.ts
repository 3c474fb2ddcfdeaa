// The watcher polls a cluster in "parts", such as etcd or the nodes, each at its own interval. A
// `Fact` is the last observation of one part, with the time at which it becomes stale.

import type { Freshness } from '../../model/snapshot.js'
import { type Part, type PartObservation, pickFromFeatureParts } from '../../observe/parts.js'

const second = 1000
const minute = 60 * second

/** Hashing etcd reads all data on every member, so the watcher never requests it. */
export type WatchedPart = Exclude<Part, 'etcd-hash'>

/**
 * How often each part is observed while nothing changes. Requests on open connections are cheap,
 * scripts on all machines are not. `writes` and `permissions` send POST requests that store
 * nothing.
 */
export const pollIntervalsMs: Readonly<Record<WatchedPart, number>> = {
  etcd: 5 * second,
  'api-servers': 5 * second,
  endpoint: 10 * second,
  leases: 15 * second,
  nodes: 15 * second,
  balancers: 30 * second,
  pods: minute,
  machines: 2 * minute,
  components: 5 * minute,
  'endpoint-name': 2 * minute,
  'api-addresses': 2 * minute,
  extensions: 2 * minute,
  addons: 2 * minute,
  backups: 2 * minute,
  pool: 2 * minute,
  'dns-scale': 5 * minute,
  'name-servers': 5 * minute,
  probes: 5 * minute,
  'node-services': 5 * minute,
  'etcd-disks': 5 * minute,
  budgets: 10 * minute,
  certificates: 10 * minute,
  'certificate-files': 10 * minute,
  entries: 10 * minute,
  objects: 10 * minute,
  permissions: 10 * minute,
  writes: 10 * minute,
  startup: 30 * minute,
  ...pickFromFeatureParts('watchEveryMs'),
}

/** An observation is stale after two missed polls, plus some seconds for the poll itself. */
export const getFreshness = (atMs: number, everyMs: number): Freshness => ({
  atMs,
  staleAtMs: atMs + 2 * everyMs + 10 * second,
})

/** The last successful observation of a part, and the reason if the latest poll failed. */
export interface Fact {
  /** `seen` says when the part was observed, and when that becomes stale. */
  last?: { observation: PartObservation; seen: Freshness }
  failure?: string
}

export type Facts = Partial<Record<Part, Fact>>

/** Records the result of a poll. A failed poll keeps the last observation, but marks it stale. */
export const updateFact = (
  previous: Fact | undefined,
  part: WatchedPart,
  observation: PartObservation,
  nowMs: number,
): Fact => {
  const failure = observation.unseen?.[part]
  if (failure === undefined) {
    return { last: { observation, seen: getFreshness(nowMs, pollIntervalsMs[part]) } }
  }
  if (!previous?.last) return { failure }

  const { seen } = previous.last
  return {
    failure,
    last: { ...previous.last, seen: { ...seen, staleAtMs: Math.min(seen.staleAtMs, nowMs) } },
  }
}
