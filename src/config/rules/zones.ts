// Warns of machine placements in which the loss of one zone (failure domain) causes an outage.

import { groupBy } from '../../base/group-by.js'
import { joinNames } from '../../base/join-names.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  hasVirtualIp,
  type MachineSpec,
  quorumSize,
  workers,
} from '../../model/cluster.js'
import type { ProblemNameWith } from '../../model/problem-data.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import { type Finding, warningAt } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

const listZones = (machines: readonly MachineSpec[]): string[] => [
  ...new Set(machines.flatMap((machine) => (machine.zone ? [machine.zone] : []))),
]

const zonePath = (cluster: Cluster, machine: MachineSpec) =>
  machinePath(cluster.machines.indexOf(machine), 'zone')

export const zonesComplete: Rule = ({ cluster }) => {
  const machinesWithoutZone = cluster.machines.filter((machine) => machine.zone === undefined)
  const [first] = machinesWithoutZone
  if (!first || machinesWithoutZone.length === cluster.machines.length) return []

  const data = {
    machines: joinNames(machinesWithoutZone.map((machine) => machine.name)),
    have: machinesWithoutZone.length === 1 ? 'has' : 'have',
  }

  return [warningAt('machines-without-zone', machinePath(cluster.machines.indexOf(first)), data)]
}

/** Kubernetes tells `a` from `A`, but they most likely mean one room. */
export const zonesSpeltAlike: Rule = ({ cluster }) => {
  const spellings = groupBy(listZones(cluster.machines), (zone) => zone.toLowerCase())

  return [...spellings.values()].flatMap(([first = '', second]) => {
    const machine = second && cluster.machines.find(({ zone }) => zone === second)
    return machine
      ? [warningAt('zones-differ-in-case', zonePath(cluster, machine), { first, second })]
      : []
  })
}

/** Warns if all machines are in one zone. The spread rules below then report nothing. */
export const severalZones: Rule = ({ cluster }) => {
  const [zone, ...furtherZones] = listZones(cluster.machines)
  const [first, second] = cluster.machines
  if (
    !zone ||
    !first ||
    !second ||
    furtherZones.length > 0 ||
    cluster.machines.some((machine) => machine.zone === undefined)
  ) {
    return []
  }

  return [
    warningAt('single-zone', zonePath(cluster, first), { count: cluster.machines.length, zone }),
  ]
}

/**
 * All machines of one kind are in the same zone, although there are several zones. Other rules
 * report a single machine of a kind.
 */
export const rolesSpread: Rule = ({ cluster }) => {
  const zones = listZones(cluster.machines)
  if (zones.length < 2) return []

  const kinds: [machines: MachineSpec[], roleName: string, impact: string][] = [
    [hasVirtualIp(cluster) ? balancers(cluster) : [], 'balancers', 'endpoint'],
    [controlPlanes(cluster), 'control planes', 'API'],
    [cluster.etcd.external ? [] : etcdMachines(cluster), 'etcd members', 'cluster'],
    [workers(cluster), 'workers', 'workloads that run on them'],
  ]

  const reportedGroups = new Set<string>()
  return kinds.flatMap(([machines, roleName, impact]): Finding[] => {
    const [zone, ...furtherZones] = listZones(machines)
    const last = machines.at(-1)
    if (
      !zone ||
      !last ||
      machines.length < 2 ||
      furtherZones.length > 0 ||
      machines.some((machine) => machine.zone !== zone)
    ) {
      return []
    }

    // Stacked members and balancers are the same machines as the control planes. Reported once, for
    // the first role.
    const groupKey = machines.map((machine) => machine.name).join()
    if (reportedGroups.has(groupKey)) return []

    reportedGroups.add(groupKey)
    const otherZones = joinNames(
      zones.filter((candidate) => candidate !== zone),
      'or',
    )

    return [
      warningAt('role-in-one-zone', zonePath(cluster, last), {
        count: machines.length === 2 ? 'both' : `all ${machines.length}`,
        what: roleName,
        zone,
        loses: impact,
        zones: otherZones,
      }),
    ]
  })
}

/** Zones without which the voters have no quorum, although other zones have voters. */
const findQuorumCriticalZones = (
  cluster: Cluster,
  voters: readonly MachineSpec[],
  quorum: number,
  name: ProblemNameWith<'count' | 'all' | 'zone' | 'left' | 'quorum' | 'how'>,
  roleName: string,
): Finding[] => {
  const zones = listZones(voters)
  const clusterZones = listZones(cluster.machines)
  return zones.flatMap((zone): Finding[] => {
    const zoneVoters = voters.filter((voter) => voter.zone === zone)
    const remainingCount = voters.length - zoneVoters.length
    const last = zoneVoters.at(-1)
    if (!last || zones.length < 2 || remainingCount >= quorum) return []

    const otherZones = clusterZones.filter((candidate) => candidate !== zone)
    const hint =
      clusterZones.length > 2
        ? `move ${last.name} to another zone: ${joinNames(otherZones, 'or')}`
        : `spread the ${roleName} across three zones; with two, one of them always has the majority`

    return [
      warningAt(name, zonePath(cluster, last), {
        count: zoneVoters.length,
        all: voters.length,
        zone,
        left: remainingCount,
        quorum,
        how: hint,
      }),
    ]
  })
}

export const membersSpread: Rule = ({ cluster }) => {
  const members = cluster.etcd.external ? [] : etcdMachines(cluster)
  if (members.length < 3 || (members.length % 2 === 0 && !cluster.etcd.allowEvenMembers)) return []

  return findQuorumCriticalZones(
    cluster,
    members,
    quorumSize(members.length),
    'etcd-majority-in-one-zone',
    'members',
  )
}

/** If the balancers are the etcd members, `membersSpread` reports them. */
export const balancersSpread: Rule = ({ cluster }) => {
  const manager = getVipManager(cluster)
  const balancerMachines = balancers(cluster)
  const areMembers = cluster.machines.every(
    ({ roles }) => roles.includes('balancer') === roles.includes('etcd'),
  )
  if (!manager || balancerMachines.length < manager.rules.minBalancers || areMembers) return []

  return findQuorumCriticalZones(
    cluster,
    balancerMachines,
    manager.needed(balancerMachines.length),
    'balancer-majority-in-one-zone',
    'balancers',
  )
}
