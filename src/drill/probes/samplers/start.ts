import { setMaxListeners } from 'node:events'
import { monotonicMs } from '../../../base/clock.js'
import { followHostedPods } from '../../../features/hosted/probes.js'
import type { Fleet } from '../../../machine/fleet.js'
import { balancers, type Cluster, controlPlanes, hasVirtualIp } from '../../../model/cluster.js'
import { withLogins } from '../../../model/condition.js'
import type { Connections } from '../../../observe/connections.js'
import type { Roles } from '../roles.js'
import type { Interval } from '../samples.js'
import { machineClocks } from './clock.js'
import { type MemberSight, sampleEtcd } from './etcd-leader.js'
import { sampleLeases } from './leases.js'
import { sampleOwners } from './owners.js'
import { rolesNow } from './roles.js'

export interface SamplerOptions {
  cluster: Cluster
  fleet: Fleet
  connections: Connections
  signal: AbortSignal
}

/** Intervals for the lanes of the timeline. Label = machine. */
export interface SampledIntervals {
  /** Holders of the virtual IP. Empty without a virtual IP. */
  owners: Interval[]
  /** When a machine may have held it unnoticed. */
  unseen: Interval[]
  etcdLeader: Interval[]
  controllerManager: Interval[]
  scheduler: Interval[]
}

export interface Samplers {
  intervals(): SampledIntervals
  /** Returns the current holder of each role, from the balancer and the API. */
  roles(): Promise<Roles>
  etcdMembers(): MemberSight[]
  /** Sources that are not sampled now, with the reason. */
  blind(): string[]
  /**
   * Resolves when leader, leases and holder are known, or at the deadline with a list of what is
   * missing.
   */
  ready(withinMs: number): Promise<string[]>
}

/**
 * The holder of a lease is named after its host, whose name may differ from that of its node in
 * case and domain.
 */
const machineOf = (cluster: Cluster, host: string): string => {
  const short = (name: string): string | undefined => name.toLowerCase().split('.')[0]
  const planes = controlPlanes(cluster)
  return (
    (
      planes.find(({ name }) => name === host) ??
      planes.find(({ name }) => short(name) === short(host))
    )?.name ?? host
  )
}

/** In an observed cluster, no fault gives the virtual IP to another machine than a balancer. */
const watchedOf = (cluster: Cluster): Cluster =>
  cluster.observed ? { ...cluster, machines: balancers(withLogins(cluster)) } : cluster

/**
 * Starts all samplers. They run until the signal aborts and never throw, because failures are
 * expected during a drill. Each machine has one long session.
 */
export const startSamplers = ({
  cluster,
  fleet,
  connections,
  signal,
}: SamplerOptions): Samplers => {
  // Every session and every request listens for the abort.
  setMaxListeners(0, signal)
  const clockOf = machineClocks(cluster, fleet)
  const { apiServers, anyServer, etcd: members } = connections
  const owners = hasVirtualIp(cluster)
    ? sampleOwners(watchedOf(cluster), fleet, cluster.endpoint.address, clockOf, signal)
    : undefined
  const pods =
    cluster.hosted && connections.host
      ? followHostedPods(cluster, connections.host, signal)
      : undefined

  const leases = sampleLeases(
    apiServers,
    signal,
    (name) => pods?.nodeOf(name) ?? machineOf(cluster, name),
  )

  const etcd = sampleEtcd(members, signal)
  const sources = { cluster, fleet, anyServer, owners, leases, etcd, ...(pods ? { pods } : {}) }

  const unknown = (): string[] => [
    ...(owners && owners.holder() === undefined ? ['who holds the virtual IP'] : []),
    ...(etcd.leader() === undefined ? ['which etcd member leads'] : []),
    ...(leases.holder('kube-controller-manager') === undefined
      ? ['which controller-manager leads']
      : []),
    ...(pods && pods.apiServers().length === 0 ? ['which nodes carry API servers'] : []),
    ...(leases.holder('kube-scheduler') === undefined ? ['which scheduler leads'] : []),
  ]

  return {
    intervals: () => ({
      owners: owners?.intervals() ?? [],
      unseen: owners?.unseen() ?? [],
      etcdLeader: etcd.intervals(),
      controllerManager: leases.intervals('kube-controller-manager'),
      scheduler: leases.intervals('kube-scheduler'),
    }),
    roles: () => rolesNow(sources),
    etcdMembers: () => etcd.members(),
    blind: () => (owners?.silent() ?? []).map((name) => `addresses of ${name}`),
    ready: async (withinMs) => {
      const untilMs = monotonicMs() + withinMs
      for (;;) {
        const left = unknown()
        if (left.length === 0 || signal.aborted || monotonicMs() > untilMs) return left
        await new Promise((resolve) => setTimeout(resolve, 50))
      }
    },
  }
}
