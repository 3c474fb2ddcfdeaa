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
   * Machines or zones whose loss ends a function of the cluster, in the order of the file. Empty =
   * survives.
   */
  loses: { name: string; what: string }[]
}

/**
 * Functions that users lose while these machines are down, most important first. Empty = none.
 * Ignores the minutes until pods are replaced.
 */
export const lostWith = (cluster: Cluster, gone: readonly MachineSpec[]): string[] => {
  const left = (machines: readonly MachineSpec[]): number =>
    machines.filter((machine) => !gone.includes(machine)).length

  const members = cluster.etcd.external ? [] : etcdMachines(cluster)
  const what: string[] = []
  if (members.length > 0 && left(members) < quorumSize(members.length)) {
    const count = `${left(members)} of ${members.length} members left, ${quorumSize(members.length)} needed`
    what.push(`the majority of etcd: ${members.length === 1 ? 'its only member' : count}`)
  }

  if (!cluster.hosted && left(controlPlanes(cluster)) === 0) what.push('every API server')
  const [all, remaining] = [balancers(cluster).length, left(balancers(cluster))]
  if (hasVirtualIp(cluster) && remaining < neededBalancers(cluster, all)) {
    const lost =
      remaining === 0
        ? 'every balancer'
        : `the majority of the balancers (${remaining} of ${all} left)`
    what.push(`${lost}, so the API cannot be reached`)
  }

  if (left(workers(cluster).length > 0 ? workers(cluster) : nodes(cluster)) === 0) {
    what.push('every node that runs pods')
  }

  const server =
    cluster.balancer === 'node-local' && !cluster.hosted
      ? gone.find((m) => m.address === cluster.endpoint.address)
      : undefined
  if (server && what.length === 0) {
    what.push(`the endpoint ${cluster.endpoint.address}, for clients outside the nodes`)
  }

  return what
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

  const loses = [...groups].flatMap(([name, gone]) =>
    lostWith(cluster, gone)
      .slice(0, 1)
      .map((what) => ({ name, what })),
  )

  const known =
    unit === 'machine' || cluster.machines.every((machine) => machine.zone !== undefined)
  return { unit, survives: known && loses.length === 0, loses }
}
