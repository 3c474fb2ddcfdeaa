// Starts the samplers: background observers that record which machine holds the virtual IP, and
// which ones lead etcd, the controller-manager and the scheduler during a drill.

import { setMaxListeners } from 'node:events'
import { monotonicMs } from '../../../base/clock.js'
import { followHostedPods } from '../../../features/hosted/probes.js'
import { balancers, type Cluster, controlPlanes, hasAnyVirtualIp } from '../../../model/cluster.js'
import { withLogins } from '../../../model/condition.js'
import { toShortHostName } from '../../../model/host-names.js'
import type { MeasuredCluster } from '../measured-cluster.js'
import type { Roles } from '../roles.js'
import type { Interval } from '../samples.js'
import { createMachineClocks } from './clock.js'
import { type MemberObservation, sampleEtcd } from './etcd-leader.js'
import { sampleLeases } from './leases.js'
import { sampleOwners } from './owners.js'
import { observeRoles } from './roles.js'

export interface SamplerOptions extends Pick<MeasuredCluster, 'cluster' | 'fleet' | 'connections'> {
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
  etcdMembers(): MemberObservation[]
  /** Sources that are not sampled now, with the reason. */
  listUnresponsiveSamplers(): string[]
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
const resolveMachineName = (cluster: Cluster, host: string): string => {
  const machines = controlPlanes(cluster)
  const machine =
    machines.find(({ name }) => name === host) ??
    machines.find(({ name }) => toShortHostName(name) === toShortHostName(host))

  return machine?.name ?? host
}

/**
 * The machines to watch for the virtual IP. In a cluster that quorate did not build, only the
 * balancers, because no fault gives the address to another machine there.
 */
const withPossibleHoldersOnly = (cluster: Cluster): Cluster =>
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

  const getClock = createMachineClocks(cluster, fleet)
  const { apiServers, anyServer, etcd: members } = connections
  const owners = hasAnyVirtualIp(cluster)
    ? sampleOwners(
        withPossibleHoldersOnly(cluster),
        fleet,
        cluster.endpoint.address,
        getClock,
        signal,
      )
    : undefined
  const pods =
    cluster.hosted && connections.host
      ? followHostedPods(cluster, connections.host, signal)
      : undefined

  const leases = sampleLeases(
    apiServers.size > 0 ? apiServers : new Map([['endpoint', connections.endpoint]]),
    signal,
    (name) => pods?.nodeOf(name) ?? resolveMachineName(cluster, name),
  )

  const etcd = sampleEtcd(members, signal)
  const sources = { cluster, fleet, anyServer, owners, leases, etcd, ...(pods ? { pods } : {}) }

  const listUnknownRoles = (): string[] => {
    const roles: string[] = []
    if (owners && owners.holder() === undefined) roles.push('who holds the virtual IP')
    if (members.length > 0 && etcd.leader() === undefined) roles.push('which etcd member leads')
    if (leases.holder('kube-controller-manager') === undefined) {
      roles.push('which controller-manager leads')
    }
    if (pods && pods.apiServers().length === 0) roles.push('which nodes carry API servers')
    if (leases.holder('kube-scheduler') === undefined) roles.push('which scheduler leads')

    return roles
  }

  return {
    intervals: () => ({
      owners: owners?.intervals() ?? [],
      unseen: owners?.unseen() ?? [],
      etcdLeader: etcd.intervals(),
      controllerManager: leases.intervals('kube-controller-manager'),
      scheduler: leases.intervals('kube-scheduler'),
    }),
    roles: () => observeRoles(sources),
    etcdMembers: () => etcd.members(),
    listUnresponsiveSamplers: () =>
      (owners?.listUnresponsive() ?? []).map((name) => `addresses of ${name}`),
    ready: async (withinMs) => {
      const untilMs = monotonicMs() + withinMs
      for (;;) {
        const unknownRoles = listUnknownRoles()
        if (unknownRoles.length === 0 || signal.aborted || monotonicMs() > untilMs) {
          return unknownRoles
        }
        await new Promise((resolve) => setTimeout(resolve, 50))
      }
    },
  }
}
