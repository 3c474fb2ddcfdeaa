import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  type MachineSpec,
  quorumSize,
  workers,
} from '../../model/cluster.js'
import type { Roles } from '../probes/roles.js'
import type { VictimRole } from './fault.js'

export interface Victims {
  /** Description of the role, with its zone if there is one. */
  role: string
  machines: MachineSpec[]
}

type Pick = (from: readonly MachineSpec[]) => MachineSpec | undefined

const named = (cluster: Cluster, name: string | undefined): MachineSpec | undefined =>
  name === undefined ? undefined : cluster.machines.find((machine) => machine.name === name)

const some = (machine: MachineSpec | undefined): MachineSpec[] => (machine ? [machine] : [])

const find = (role: VictimRole, cluster: Cluster, roles: Roles, pick: Pick): MachineSpec[] => {
  const members = etcdMachines(cluster)
  const leader = named(cluster, roles.etcdLeader)
  const followers = members.filter((member) => member.name !== roles.etcdLeader)
  const servers = roles.apiServers.flatMap((name) => some(named(cluster, name)))
  const served = named(cluster, roles.apiServer)

  switch (role) {
    case 'nothing':
    case 'zone':
    case 'each machine in turn':
      return []
    case 'etcd leader':
      return some(leader)
    case 'etcd follower':
      return leader ? some(pick(followers)) : []
    case 'etcd leader and a follower':
      return leader && followers.length > 0 ? [leader, ...some(pick(followers))] : []
    case 'as many etcd members as quorum cannot spare': {
      const enough = members.length - quorumSize(members.length) + 1
      return leader ? [leader, ...followers].slice(0, enough) : []
    }
    case 'API server behind the endpoint':
      return some(served ?? pick(servers))
    case 'another API server':
      return some(pick(servers.filter((server) => server.name !== (served ?? servers[0])?.name)))
    case 'API server with an etcd of its own':
      return some(served ?? pick(servers))
    case 'controller-manager leader':
      return some(named(cluster, roles.controllerManager))
    case 'scheduler leader':
      return some(named(cluster, roles.scheduler))
    case 'virtual IP holder':
      return some(named(cluster, roles.virtualIpHolder))
    case 'virtual IP holder and another balancer': {
      const holder = named(cluster, roles.virtualIpHolder)
      const other = pick(balancers(cluster).filter((balancer) => balancer !== holder))
      return holder && other ? [holder, other] : []
    }
    case 'every balancer':
      return balancers(cluster)
    case 'every control plane':
      return controlPlanes(cluster)
    case 'machine without the role balancer': {
      const others = cluster.machines.filter((machine) => !machine.roles.includes('balancer'))
      // A machine without an API server causes the most damage, because nothing listens on its port
      // 6443.
      const idle = others.filter((other) => !other.roles.includes('control-plane'))
      return some(pick(idle.length > 0 ? idle : others))
    }
    case 'worker':
      return some(pick(workers(cluster)))
    case 'every worker':
      return workers(cluster)
    case 'one machine with CoreDNS':
      return some(pick(roles.dns.flatMap((name) => some(named(cluster, name)))))
    case 'every machine with CoreDNS':
      return [...new Set(roles.dns)].flatMap((name) => some(named(cluster, name)))
    case 'every machine':
      return cluster.machines
  }
}

/**
 * Finds the machines with a role from current observations. `random` returns numbers from 0 to 1.
 * `where` names the zone or the machine, for faults that are drilled once for each. Empty if no
 * machine has the role or if it could not be observed.
 */
export const findVictims = (
  role: VictimRole,
  cluster: Cluster,
  roles: Roles,
  random: () => number,
  where?: string,
): Victims => {
  if (role === 'zone') {
    return {
      role: `zone ${where ?? ''}`.trim(),
      machines:
        where === undefined ? [] : cluster.machines.filter((machine) => machine.zone === where),
    }
  }

  if (role === 'each machine in turn') return { role, machines: some(named(cluster, where)) }

  const pick: Pick = (from) => from[Math.min(from.length - 1, Math.floor(random() * from.length))]
  return { role, machines: [...find(role, cluster, roles, pick)] }
}

/** Each zone is a failure domain, so zone faults are drilled once for each zone. */
export const zonesOf = (cluster: Cluster): string[] =>
  [...new Set(cluster.machines.flatMap((machine) => (machine.zone ? [machine.zone] : [])))].sort()
