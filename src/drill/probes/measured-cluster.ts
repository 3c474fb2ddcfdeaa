import type { TlsIdentity } from '../../client/transport.js'
import type { Cgroups } from '../../lab/cgroups.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Cluster } from '../../model/cluster.js'
import type { Connections } from '../../observe/connections.js'
import type { Probe } from './application/probe.js'

/** The cluster to measure, with the connections and credentials that reach it. */
export interface MeasuredCluster {
  cluster: Cluster
  fleet: Fleet
  connections: Connections
  /** Admin credentials, because clients also write. */
  adminTls: TlsIdentity
  /** Name of a lab's network namespace in /run/netns. Absent = this computer's own network. */
  network?: string
  /** The lab's cgroups. The load client gets its own cgroup there. */
  cgroups?: Cgroups
  /** The user's applications, which are measured in addition to the cluster. */
  probes?: readonly Probe[]
}
