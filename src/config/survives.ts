import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  hasVirtualIp,
  type MachineSpec,
  nodes,
  quorumSize,
  workers,
} from '../model/cluster.js'
import { neededBalancers } from '../virtual-ip/managers.js'

export interface Survival {
  unit: 'machine' | 'zone'
  survives: boolean
  /**
   * Machines or zones whose loss disables a function of the cluster, in the order of the file.
   * Empty = survives.
   */
  loses: { name: string; what: string }[]
}

/**
 * Functions that users lose while these machines are down, most important first. Empty = none.
 * Ignores the minutes until pods are replaced.
 */
export const listLostFunctions = (
  cluster: Cluster,
  lostMachines: readonly MachineSpec[],
): string[] => {
  const countRemaining = (machines: readonly MachineSpec[]): number =>
    machines.filter((machine) => !lostMachines.includes(machine)).length

  const members = cluster.etcd.external ? [] : etcdMachines(cluster)
  const losses: string[] = []
  if (members.length > 0 && countRemaining(members) < quorumSize(members.length)) {
    const count = `${countRemaining(members)} of ${members.length} members left, ${quorumSize(members.length)} needed`
    losses.push(`the majority of etcd: ${members.length === 1 ? 'its only member' : count}`)
  }

  if (!cluster.hosted && countRemaining(controlPlanes(cluster)) === 0) {
    losses.push('every API server')
  }

  const total = balancers(cluster).length
  const remaining = countRemaining(balancers(cluster))
  if (hasVirtualIp(cluster) && remaining < neededBalancers(cluster, total)) {
    const lost =
      remaining === 0
        ? 'every balancer'
        : `the majority of the balancers (${remaining} of ${total} left)`
    losses.push(`${lost}, so the API cannot be reached`)
  }

  if (countRemaining(workers(cluster).length > 0 ? workers(cluster) : nodes(cluster)) === 0) {
    losses.push('every node that runs pods')
  }

  const endpointMachine =
    cluster.balancer === 'node-local' && !cluster.hosted
      ? lostMachines.find((machine) => machine.address === cluster.endpoint.address)
      : undefined
  if (endpointMachine && losses.length === 0) {
    losses.push(`the endpoint ${cluster.endpoint.address}, for clients outside the nodes`)
  }

  return losses
}

/**
 * Whether the cluster keeps working if any one machine, or any one zone, is lost. Calculated from
 * the file alone. A cluster without zones in its file does not survive the loss of a zone.
 */
export const survivesLoss = (cluster: Cluster, unit: 'machine' | 'zone'): Survival => {
  const groups = new Map<string, MachineSpec[]>()
  for (const machine of cluster.machines) {
    const name = unit === 'machine' ? machine.name : machine.zone
    if (name !== undefined) groups.set(name, [...(groups.get(name) ?? []), machine])
  }

  const loses = [...groups].flatMap(([name, lostMachines]) =>
    listLostFunctions(cluster, lostMachines)
      .slice(0, 1)
      .map((loss) => ({ name, what: loss })),
  )

  const isFullyAssigned =
    unit === 'machine' || cluster.machines.every((machine) => machine.zone !== undefined)
  return { unit, survives: isFullyAssigned && loses.length === 0, loses }
}
