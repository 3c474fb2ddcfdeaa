// Finds the machines that gain or lose the load balancer role in a change.

import {
  balancers,
  type Cluster,
  hasVirtualIp,
  isSameApiEndpoint,
  isSameMachine,
  listApiEndpoints,
  type MachineSpec,
} from '../../model/cluster.js'

const isBalancerIn = (cluster: Cluster, machine: MachineSpec): boolean =>
  balancers(cluster).some((other) => isSameMachine(machine, other))

/**
 * Finds the machines that lose the `balancer` role but stay in the cluster, while other machines
 * keep serving the same virtual IP. `running` has the cluster before the change, and the specs of
 * unfinished changes.
 */
export const findPreviousBalancers = (
  running: readonly Cluster[],
  desired: Cluster,
): MachineSpec[] => {
  if (!hasVirtualIp(desired)) return []

  const clustersWithSameIp = running
    .filter((cluster) => hasVirtualIp(cluster))
    .filter((cluster) =>
      listApiEndpoints(cluster).some((entry) => isSameApiEndpoint(entry, desired.endpoint)),
    )

  return desired.machines
    .filter((machine) => !machine.roles.includes('balancer'))
    .filter((machine) => clustersWithSameIp.some((cluster) => isBalancerIn(cluster, machine)))
}

/**
 * Finds the load balancers that are not running yet, or no longer, even if their machines are
 * already in the cluster.
 */
export const findNewBalancers = (running: readonly Cluster[], desired: Cluster): MachineSpec[] =>
  balancers(desired).filter(
    (balancer) => !running.every((cluster) => isBalancerIn(cluster, balancer)),
  )

/** Returns a copy of the cluster in which the `previous` machines are still load balancers. */
export const withBalancers = (cluster: Cluster, previous: readonly MachineSpec[]): Cluster => ({
  ...cluster,
  machines: cluster.machines.map((machine) => {
    const wasBalancer = previous.some((other) => isSameMachine(machine, other))
    if (!wasBalancer || machine.roles.includes('balancer')) return machine

    return { ...machine, roles: [...machine.roles, 'balancer'] }
  }),
})
