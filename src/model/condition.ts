import type { Cluster } from './cluster.js'

/** What a check or a fault requires of a cluster. */
export interface Condition {
  holds: (cluster: Cluster) => boolean
  /** Why it is not applicable to a cluster without it. */
  otherwise: string
}

/**
 * Holds in the clusters that quorate manages, which have its files, units and objects. `lacks` says
 * which of them is needed.
 */
export const managed = (lacks: string): Condition => ({
  holds: ({ observed }) => observed === undefined,
  otherwise: lacks,
})

/** The reason of the first condition that does not hold. */
export const lackOf = (conditions: readonly Condition[], cluster: Cluster): string | undefined =>
  conditions.find(({ holds }) => !holds(cluster))?.otherwise

/** Whether quorate can run commands on this machine. */
export const hasLogin = ({ observed }: Cluster, machine: string): boolean =>
  observed?.machines[machine]?.noLogin === undefined

/** The cluster without the machines on which quorate cannot run commands. */
export const withLogins = (cluster: Cluster): Cluster => ({
  ...cluster,
  machines: cluster.machines.filter(({ name }) => hasLogin(cluster, name)),
})
