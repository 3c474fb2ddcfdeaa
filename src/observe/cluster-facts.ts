import { setMaxListeners } from 'node:events'
import type { TlsIdentity } from '../client/transport.js'
import type { Fleet } from '../machine/fleet.js'
import { type Cluster, hasVirtualIp } from '../model/cluster.js'
import type { Observed } from '../model/observed.js'
import { type Connections, openConnections } from './connections.js'
import type { Live } from './live.js'
import { carries } from './machine-facts.js'
import { lookAt, type Part, type PartContext, type Sight } from './parts.js'

export interface ObserveOptions {
  cluster: Cluster
  fleet: Fleet
  adminTls: TlsIdentity
  etcdTls: TlsIdentity | undefined
  signal?: AbortSignal
  /** Deadline for each part and each machine; default 2,000. More than ten machines add to it. */
  deadlineMs?: number
  /** Connections of a caller that observes repeatedly. Absent = opened and closed here. */
  connections?: Connections
  /** Files whose sha256 is calculated on every machine. */
  files?: readonly string[]
}

export const emptyObserved = (cluster: string): Observed => ({
  v: 1,
  cluster,
  at: new Date().toISOString(),
  machines: [],
  etcd: [],
  apiServers: [],
  balancers: [],
  virtualIpHolders: [],
  leases: [],
  nodes: [],
  pods: [],
})

/** One signal ends many calls at once, so Node's warning about a listener leak does not apply. */
const widely = (signal: AbortSignal): AbortSignal => {
  const own = AbortSignal.any([signal])
  setMaxListeners(0, own)
  return own
}

/** This computer asks all machines at once, so in a large cluster each answer waits for others. */
const queueMs = ({ machines }: Cluster): number => Math.max(0, machines.length - 10) * 100

export const contextOf = (options: ObserveOptions, connections: Connections): PartContext => ({
  cluster: options.cluster,
  fleet: options.fleet,
  connections,
  authorities: options.adminTls.ca,
  deadlineMs: (options.deadlineMs ?? 2000) + queueMs(options.cluster),
  ...(options.signal ? { signal: widely(options.signal) } : {}),
  ...(options.files ? { files: options.files } : {}),
})

const observedFields = new Set([...Object.keys(emptyObserved('')), 'otherHolders', 'endpoint'])
const isObserved = (field: string): boolean => observedFields.has(field)

/**
 * Combines the results of all parts. If a part could not be observed, the others are not affected.
 */
export const join = (
  cluster: Cluster,
  sights: readonly Sight[],
): { observed: Observed; live: Live } => {
  const observed = emptyObserved(cluster.name)
  const live: Live = {}
  const unseen: Record<string, string> = {}

  for (const { unseen: missing, ...facts } of sights) {
    Object.assign(unseen, missing)
    for (const [field, value] of Object.entries(facts)) {
      Object.assign(isObserved(field) ? observed : live, { [field]: value })
    }
  }

  if (Object.keys(unseen).length > 0) observed.unseen = unseen
  return { observed, live }
}

/**
 * Observes the given parts in parallel, each machine, etcd member and API server at its own
 * address. Failed components do not throw; only the reason of the caller's signal is thrown.
 */
export const lookAtParts = async (
  options: ObserveOptions,
  desired: readonly Part[],
): Promise<{ observed: Observed; live: Live }> => {
  const connections = options.connections ?? openConnections(options)
  try {
    const ctx = contextOf(options, connections)
    const seen = join(options.cluster, await Promise.all(desired.map((part) => lookAt(part, ctx))))
    if (hasVirtualIp(options.cluster)) {
      // Another machine may have the address by mistake or by an attack, so all machines are
      // searched.
      const otherHolders = seen.observed.machines
        .filter((machine) => carries(machine.addresses, options.cluster.endpoint.address))
        .map((machine) => machine.machine)
      seen.observed.virtualIpHolders = [
        ...new Set([...seen.observed.virtualIpHolders, ...otherHolders]),
      ]
    }

    return seen
  } finally {
    if (!options.connections) connections.close()
  }
}
