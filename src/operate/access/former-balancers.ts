import {
  balancers,
  type Cluster,
  entriesOf,
  hasVirtualIp,
  type MachineSpec,
  sameEntry,
  sameMachine,
} from '../../model/cluster.js'

/**
 * Machines that lose the role `balancer` but stay in the cluster, while others continue with the
 * same virtual IP. `running`: the cluster before the change, and as unfinished changes may have
 * left it.
 */
export const previousBalancers = (running: readonly Cluster[], desired: Cluster): MachineSpec[] => {
  const shares = (one: Cluster): boolean =>
    hasVirtualIp(one) && entriesOf(one).some((entry) => sameEntry(entry, desired.endpoint))

  const serving = hasVirtualIp(desired) ? running.filter(shares).flatMap(balancers) : []
  return desired.machines.filter(
    (machine) =>
      !machine.roles.includes('balancer') && serving.some((other) => sameMachine(machine, other)),
  )
}

/**
 * Load balancers that do not run yet, or not any more, also if their machines are in the cluster.
 */
export const newBalancers = (running: readonly Cluster[], desired: Cluster): MachineSpec[] =>
  balancers(desired).filter(
    (balancer) =>
      !running.every((before) => balancers(before).some((other) => sameMachine(balancer, other))),
  )

/** The same cluster while these machines are still load balancers. */
export const withBalancers = (cluster: Cluster, previous: readonly MachineSpec[]): Cluster => ({
  ...cluster,
  machines: cluster.machines.map((machine) =>
    previous.some((other) => sameMachine(machine, other)) && !machine.roles.includes('balancer')
      ? { ...machine, roles: [...machine.roles, 'balancer'] }
      : machine,
  ),
})
