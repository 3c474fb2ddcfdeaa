import { fallBackTo } from '../../base/trace.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { withLogins } from '../../model/condition.js'

const listHolders = async (cluster: Cluster, fleet: Fleet): Promise<MachineSpec[]> => {
  const queries = withLogins(cluster).machines.map(async (machine) => {
    const result = await fleet
      .machine(machine.name)
      .exec(['ip', '-o', '-4', 'address', 'show'], { timeoutMs: 10_000 })
      .catch(fallBackTo(undefined))

    return result?.stdout.includes(` inet ${cluster.endpoint.address}/`) ? [machine] : []
  })

  return (await Promise.all(queries)).flat()
}

/**
 * Marks the endpoint of an external load balancer as a virtual IP if exactly one host has its
 * address besides its own. With BGP, all hosts have it, and none is the holder.
 */
export const detectForeignVirtualIp = async (cluster: Cluster, fleet: Fleet): Promise<Cluster> => {
  if (cluster.balancer !== 'external' || cluster.hosted || fleet.isLab) return cluster

  const [holder, otherHolder] = await listHolders(cluster, fleet)
  if (!holder || otherHolder || holder.address === cluster.endpoint.address) return cluster

  const staysOnControlPlanes = holder.roles.includes('control-plane')
  const machines = cluster.machines.map((machine): MachineSpec => {
    const roles = machine.roles.filter((role) => role !== 'balancer')
    const mayHold = !staysOnControlPlanes || roles.includes('control-plane')
    return { ...machine, roles: mayHold ? ['balancer', ...roles] : roles }
  })

  return { ...cluster, machines, foreignVirtualIp: true }
}
