// Preconditions of health checks and drill faults. An observed cluster is one that quorate did not
// build and only monitors, possibly without SSH access to every machine.

import type { Cluster } from './cluster.js'

/** What a check or a fault requires of a cluster. */
export interface Condition {
  isMet: (cluster: Cluster) => boolean
  /** Why the check or fault does not apply if the condition is not met. */
  unmetReason: string
}

/**
 * A condition that only managed clusters meet, because observed clusters do not have quorate's
 * files, units and objects. `reason` says which of these is needed.
 */
export const requiresManagedCluster = (reason: string): Condition => ({
  isMet: ({ observed }) => observed === undefined,
  unmetReason: reason,
})

/** Returns the reason of the first condition that the cluster does not meet. */
export const findUnmetReason = (
  conditions: readonly Condition[],
  cluster: Cluster,
): string | undefined => conditions.find(({ isMet }) => !isMet(cluster))?.unmetReason

/** Whether quorate can run commands on this machine. */
export const hasLogin = ({ observed }: Cluster, machine: string): boolean =>
  observed?.machines[machine]?.noLogin === undefined

/** The cluster without the machines on which quorate cannot run commands. */
export const withLogins = (cluster: Cluster): Cluster => ({
  ...cluster,
  machines: cluster.machines.filter(({ name }) => hasLogin(cluster, name)),
})
