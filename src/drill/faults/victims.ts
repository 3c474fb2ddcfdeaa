// Resolves a fault's target role, such as "etcd leader", to its victims: the machines that the
// fault is injected into.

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

type MachinePicker = (candidates: readonly MachineSpec[]) => MachineSpec | undefined

const findByName = (cluster: Cluster, name: string | undefined): MachineSpec | undefined =>
  name === undefined ? undefined : cluster.machines.find((machine) => machine.name === name)

const toList = (machine: MachineSpec | undefined): MachineSpec[] => (machine ? [machine] : [])

const findAllByName = (cluster: Cluster, names: readonly string[]): MachineSpec[] =>
  names.map((name) => findByName(cluster, name)).filter((machine) => machine !== undefined)

const findByRole = (
  role: VictimRole,
  cluster: Cluster,
  currentRoles: Roles,
  pickRandom: MachinePicker,
): MachineSpec[] => {
  const members = etcdMachines(cluster)
  const leader = findByName(cluster, currentRoles.etcdLeader)
  const followers = members.filter((member) => member.name !== currentRoles.etcdLeader)
  const servers = findAllByName(cluster, currentRoles.apiServers)
  const activeServer = findByName(cluster, currentRoles.apiServer)

  switch (role) {
    case 'nothing':
    case 'zone':
    case 'each machine in turn':
      return []
    case 'etcd leader':
      return toList(leader)
    case 'etcd follower':
      return leader ? toList(pickRandom(followers)) : []
    case 'etcd leader and a follower':
      return leader && followers.length > 0 ? [leader, ...toList(pickRandom(followers))] : []
    case 'as many etcd members as quorum cannot spare': {
      const victimCount = members.length - quorumSize(members.length) + 1
      return leader ? [leader, ...followers].slice(0, victimCount) : []
    }
    case 'API server behind the endpoint':
    case 'API server with an etcd of its own':
      return toList(activeServer ?? pickRandom(servers))
    case 'another API server': {
      const excludedServer = activeServer ?? servers[0]
      return toList(pickRandom(servers.filter((server) => server.name !== excludedServer?.name)))
    }
    case 'controller-manager leader':
      return toList(findByName(cluster, currentRoles.controllerManager))
    case 'control plane':
      return toList(
        findByName(cluster, currentRoles.controllerManager) ?? pickRandom(controlPlanes(cluster)),
      )
    case 'scheduler leader':
      return toList(findByName(cluster, currentRoles.scheduler))
    case 'virtual IP holder':
      return toList(findByName(cluster, currentRoles.virtualIpHolder))
    case 'virtual IP holder and another balancer': {
      const holder = findByName(cluster, currentRoles.virtualIpHolder)
      const other = pickRandom(balancers(cluster).filter((balancer) => balancer !== holder))
      return holder && other ? [holder, other] : []
    }
    case 'every balancer':
      return balancers(cluster)
    case 'every control plane':
      return controlPlanes(cluster)
    case 'machine without the role balancer': {
      const nonBalancers = cluster.machines.filter((machine) => !machine.roles.includes('balancer'))
      // Prefer a machine without an API server: when it takes the virtual IP, it causes the most
      // damage, because nothing listens on its port 6443.
      const withoutApiServer = nonBalancers.filter(
        (machine) => !machine.roles.includes('control-plane'),
      )
      return toList(pickRandom(withoutApiServer.length > 0 ? withoutApiServer : nonBalancers))
    }
    case 'worker':
      return toList(pickRandom(workers(cluster)))
    case 'every worker':
      return workers(cluster)
    case 'one machine with CoreDNS':
      return toList(pickRandom(findAllByName(cluster, currentRoles.dns)))
    case 'every machine with CoreDNS':
      return findAllByName(cluster, [...new Set(currentRoles.dns)])
    case 'every machine':
      return cluster.machines
  }
}

/**
 * Finds the machines with a role from current observations. `random` returns numbers from 0 to 1.
 * `zoneOrMachine` is set for faults that run once per zone or machine. Empty if no
 * machine has the role or if it could not be observed.
 */
export const findVictims = (
  role: VictimRole,
  cluster: Cluster,
  currentRoles: Roles,
  random: () => number,
  zoneOrMachine?: string,
): Victims => {
  if (role === 'zone') {
    if (zoneOrMachine === undefined) return { role, machines: [] }

    const machines = cluster.machines.filter((machine) => machine.zone === zoneOrMachine)
    return { role: `zone ${zoneOrMachine}`.trim(), machines }
  }

  if (role === 'each machine in turn') {
    return { role, machines: toList(findByName(cluster, zoneOrMachine)) }
  }

  const pickRandom: MachinePicker = (candidates) => {
    const index = Math.floor(random() * candidates.length)
    return candidates[Math.min(candidates.length - 1, index)]
  }

  return { role, machines: [...findByRole(role, cluster, currentRoles, pickRandom)] }
}

/** Each zone is a failure domain, so zone faults are drilled once for each zone. */
export const listSortedZones = (cluster: Cluster): string[] =>
  [...new Set(cluster.machines.flatMap((machine) => (machine.zone ? [machine.zone] : [])))].sort()
