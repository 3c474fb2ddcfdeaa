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
import type { ProblemName } from '../../model/problem-codes.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import { doubtful, type Finding } from '../finding.js'
import { listed, machinePath, type Rule } from './rule.js'

const zonesOf = (machines: readonly MachineSpec[]): string[] => [
  ...new Set(machines.flatMap((machine) => (machine.zone ? [machine.zone] : []))),
]

const zonePath = (cluster: Cluster, machine: MachineSpec) =>
  machinePath(cluster.machines.indexOf(machine), 'zone')

export const zonesComplete: Rule = ({ cluster }) => {
  const without = cluster.machines.filter((machine) => machine.zone === undefined)
  const [first] = without
  if (!first || without.length === cluster.machines.length) return []

  const data = {
    machines: listed(without.map((m) => m.name)),
    have: without.length === 1 ? 'has' : 'have',
  }

  return [doubtful('machines-without-zone', machinePath(cluster.machines.indexOf(first)), data)]
}

/** If all machines are in a single zone, only this is reported. */
export const severalZones: Rule = ({ cluster }) => {
  const [zone, ...more] = zonesOf(cluster.machines)
  const [first, second] = cluster.machines
  if (
    !zone ||
    !first ||
    !second ||
    more.length > 0 ||
    cluster.machines.some((machine) => machine.zone === undefined)
  ) {
    return []
  }

  return [
    doubtful('single-zone', zonePath(cluster, first), { count: cluster.machines.length, zone }),
  ]
}

/**
 * All machines of one kind are in the same zone, although there are several zones. Other rules
 * report a single machine of a kind.
 */
export const kindsSpread: Rule = ({ cluster }) => {
  const zones = zonesOf(cluster.machines)
  if (zones.length < 2) return []

  const kinds: [MachineSpec[], string, string][] = [
    [hasVirtualIp(cluster) ? balancers(cluster) : [], 'balancers', 'endpoint'],
    [controlPlanes(cluster), 'control planes', 'API'],
    [cluster.etcd.external ? [] : etcdMachines(cluster), 'etcd members', 'cluster'],
    [workers(cluster), 'workers', 'programs that run on them'],
  ]

  const reported = new Set<string>()
  return kinds.flatMap(([machines, what, loses]): Finding[] => {
    const [zone, ...more] = zonesOf(machines)
    const last = machines.at(-1)
    if (
      !zone ||
      !last ||
      machines.length < 2 ||
      more.length > 0 ||
      machines.some((machine) => machine.zone !== zone)
    ) {
      return []
    }

    // Stacked members and balancers are the same machines as the control planes. Reported once, for
    // the first role.
    const same = machines.map((machine) => machine.name).join()
    if (reported.has(same)) return []

    reported.add(same)
    const others = listed(
      zones.filter((candidate) => candidate !== zone),
      'or',
    )

    return [
      doubtful('role-in-one-zone', zonePath(cluster, last), {
        count: machines.length === 2 ? 'both' : `all ${machines.length}`,
        what,
        zone,
        loses,
        zones: others,
      }),
    ]
  })
}

/** Zones without which the voters have no quorum, although other zones have voters. */
const decisiveZones = (
  cluster: Cluster,
  voters: readonly MachineSpec[],
  quorum: number,
  name: ProblemName,
  what: string,
): Finding[] => {
  const zones = zonesOf(voters)
  const all = zonesOf(cluster.machines)
  return zones.flatMap((zone): Finding[] => {
    const inside = voters.filter((voter) => voter.zone === zone)
    const left = voters.length - inside.length
    const last = inside.at(-1)
    if (!last || zones.length < 2 || left >= quorum) return []

    const others = all.filter((one) => one !== zone)
    const how =
      all.length > 2
        ? `move ${last.name} to another zone: ${listed(others, 'or')}`
        : `spread the ${what} across three zones; with two, one of them always has the majority`

    return [
      doubtful(name, zonePath(cluster, last), {
        count: inside.length,
        all: voters.length,
        zone,
        left,
        quorum,
        how,
      }),
    ]
  })
}

export const membersSpread: Rule = ({ cluster }) => {
  const members = cluster.etcd.external ? [] : etcdMachines(cluster)
  if (members.length < 3 || (members.length % 2 === 0 && !cluster.etcd.allowEvenMembers)) return []

  return decisiveZones(
    cluster,
    members,
    quorumSize(members.length),
    'etcd-majority-in-one-zone',
    'members',
  )
}

/** If the balancers are the etcd members, `membersSpread` reports them. */
export const balancersSpread: Rule = ({ cluster }) => {
  const [manager, all] = [getVipManager(cluster), balancers(cluster)]
  const areMembers = cluster.machines.every(
    ({ roles }) => roles.includes('balancer') === roles.includes('etcd'),
  )
  if (!manager || all.length < manager.rules.fewestBalancers || areMembers) return []

  return decisiveZones(
    cluster,
    all,
    manager.needed(all.length),
    'balancer-majority-in-one-zone',
    'balancers',
  )
}
