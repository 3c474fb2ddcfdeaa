import type { Seen } from '../../model/snapshot.js'
import { ofFeatureParts, type Part, type Sight } from '../../observe/parts.js'

const [second, minute] = [1000, 60_000]

/** A hash reads all data of every member, so a watcher does not ask for it. */
export type WatchedPart = Exclude<Part, 'etcd-hash'>

/**
 * How often each part is observed while nothing changes. Requests on open connections are cheap,
 * scripts on all machines are not. `writes` and `permissions` send POST requests that store
 * nothing.
 */
export const intervalsMs: Readonly<Record<WatchedPart, number>> = {
  etcd: 5 * second,
  'api-servers': 5 * second,
  endpoint: 10 * second,
  leases: 15 * second,
  nodes: 15 * second,
  balancers: 30 * second,
  pods: minute,
  machines: 2 * minute,
  'endpoint-name': 2 * minute,
  'api-addresses': 2 * minute,
  extensions: 2 * minute,
  addons: 2 * minute,
  backups: 2 * minute,
  web: 2 * minute,
  'dns-scale': 5 * minute,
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
  ...ofFeatureParts('watchEveryMs'),
}

/** Stale when the next two looks are missing. A look may take some seconds itself. */
export const seenAt = (atMs: number, everyMs: number): Seen => ({
  atMs,
  staleAtMs: atMs + 2 * everyMs + 10 * second,
})

/** The last look at a part that succeeded, and why the latest one failed. */
export interface Fact {
  last?: { sight: Sight; seen: Seen }
  failure?: string
}

export type Facts = Partial<Record<Part, Fact>>

/** A look that has failed leaves the earlier facts, but makes them stale. */
export const learn = (
  known: Fact | undefined,
  part: WatchedPart,
  sight: Sight,
  nowMs: number,
): Fact => {
  const failure = sight.unseen?.[part]
  if (failure === undefined) return { last: { sight, seen: seenAt(nowMs, intervalsMs[part]) } }
  if (!known?.last) return { failure }

  const { seen } = known.last
  return {
    failure,
    last: { ...known.last, seen: { ...seen, staleAtMs: Math.min(seen.staleAtMs, nowMs) } },
  }
}
