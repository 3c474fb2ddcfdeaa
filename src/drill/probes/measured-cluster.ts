import type { TlsIdentity } from '../../client/transport.js'
import type { Cgroups } from '../../lab/cgroups.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Cluster } from '../../model/cluster.js'
import type { Connections } from '../../observe/connections.js'
import type { Probe } from './application/probe.js'

/** A cluster as the measurement needs it. */
export interface MeasuredCluster {
  cluster: Cluster
  fleet: Fleet
  connections: Connections
  /** Credentials of an administrator, because clients also write. */
  adminTls: TlsIdentity
  /** Name of a lab's network namespace in /run/netns. Absent = this computer's own network. */
  network?: string
  /** Control groups of a lab. The load client gets its own group there. */
  cgroups?: Cgroups
  /** Applications of the user that are measured, too. */
  probes?: readonly Probe[]
}
