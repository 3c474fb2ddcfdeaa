import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import type { Timing } from '../model/timing.js'

export interface BalancerOptions {
  /** The machine is a lab container, with few privileges. */
  lab: boolean
  /** Interface of this machine whose subnet contains the virtual IP. */
  iface: string
  /** Undefined = the units of Debian. */
  family?: 'rhel' | undefined
}

/** The files and units of a virtual IP manager (keepalived or Pacemaker) on each balancer. */
export interface ManagerFiles {
  /** All its files without secrets. */
  render: (
    cluster: Cluster,
    machine: MachineSpec,
    timing: Timing,
    options: BalancerOptions,
  ) => ManagedFile[]
  /**
   * For each of its `units`, the file that shows who owns it: the unit belongs to the cluster if
   * quorate has written that file.
   */
  configs: Readonly<Record<string, string>>
  /** For each of its `units`, the path of its binary on Debian. */
  binaries: Readonly<Record<string, string>>
  /** Further services, which start and stop with its `units`. Their restart interrupts nothing. */
  helpers: readonly string[]
  /** The files of its helpers, and the scripts that it runs. */
  helperPaths: readonly string[]
  /**
   * Units that the network unit of every machine names in `Before=`. A new one would restart that
   * unit in all clusters: use a drop-in.
   */
  inNetworkUnit: readonly string[]
}
