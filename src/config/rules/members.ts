// Cluster file rules for the number and placement of control planes and etcd members.

import { joinNames } from '../../base/join-names.js'
import {
  controlPlanes,
  etcdMachines,
  getTopology,
  type MachineSpec,
  quorumSize,
} from '../../model/cluster.js'
import { errorAt, type Finding, warningAt } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

const maxRecommendedMembers = 7

export const someControlPlane: Rule = ({ cluster, wire }) =>
  controlPlanes(cluster).length > 0 || wire.spec.controlPlane?.hosted
    ? []
    : [{ ...errorAt('no-control-plane', ['spec', 'machines']), atKey: true }]

export const someEtcd: Rule = ({ cluster }) =>
  cluster.etcd.external || etcdMachines(cluster).length > 0
    ? []
    : [{ ...errorAt('no-etcd', ['spec', 'machines']), atKey: true }]

/** spec.etcd.external and machines with the etcd role exclude each other. */
export const etcdInternalOrExternal: Rule = ({ cluster }) => {
  const members = etcdMachines(cluster)
  if (!cluster.etcd.external || members.length === 0) return []

  return [
    {
      ...errorAt('etcd-both-internal-and-external', ['spec', 'etcd', 'external'], {
        machines: joinNames(members.map((machine) => machine.name)),
      }),
      atKey: true,
    },
  ]
}

/**
 * Requires an odd number of etcd members, and warns of more than seven. Points at the last member.
 */
export const etcdMemberCountIsOdd: Rule = ({ cluster }): Finding[] => {
  const members = etcdMachines(cluster)
  const last = members.at(-1)
  if (!last || cluster.etcd.external) return []

  const count = members.length
  const path = machinePath(cluster.machines.indexOf(last), 'roles')
  const quorum = quorumSize(count)
  const data = { count, quorum, survives: count - quorum, odd: count - 1, more: count + 1 }
  if (count % 2 === 0 && !cluster.etcd.allowEvenMembers) {
    return [errorAt('even-etcd-members', path, data)]
  }

  const cost =
    count === 2
      ? 'The API stops while either is down, also during upgrades'
      : 'A split into equal halves stops both'
  if (count % 2 === 0) return [warningAt('even-members-allowed', path, { ...data, cost })]

  return count > maxRecommendedMembers
    ? [warningAt('many-etcd-members', path, { count, quorum })]
    : []
}

/**
 * Warns of a single control plane or etcd member, once if they are the same machine. Not an error,
 * because it may be deliberate.
 */
export const redundancy: Rule = ({ cluster, wire }) => {
  const controlPlaneMachines = wire.spec.controlPlane?.hosted ? [] : controlPlanes(cluster)
  const members = cluster.etcd.external ? [] : etcdMachines(cluster)

  const reportSingle = (machine: MachineSpec, role: string, impact: string): Finding =>
    warningAt('single-machine-for-role', machinePath(cluster.machines.indexOf(machine), 'roles'), {
      what: role,
      machine: machine.name,
      loses: impact,
      more: 'two machines with the same roles',
    })

  const onlyControlPlane = controlPlaneMachines.length === 1 ? controlPlaneMachines[0] : undefined
  const onlyMember = members.length === 1 ? members[0] : undefined
  if (onlyControlPlane && onlyControlPlane === onlyMember) {
    return [reportSingle(onlyControlPlane, 'control plane and etcd member', 'cluster')]
  }

  return [
    ...(onlyControlPlane ? [reportSingle(onlyControlPlane, 'control plane', 'API')] : []),
    ...(onlyMember ? [reportSingle(onlyMember, 'etcd member', 'cluster')] : []),
  ]
}

/**
 * A stacked API server uses the member on its own machine (kubeadm, etcd.local), so each machine
 * needs one.
 */
export const stackedComplete: Rule = ({ cluster }) => {
  if (etcdMachines(cluster).length === 0 || getTopology(cluster) !== 'stacked') return []

  return cluster.machines.flatMap(({ name, roles }, i) =>
    roles.includes('control-plane') && !roles.includes('etcd')
      ? [errorAt('control-plane-without-etcd', machinePath(i, 'roles'), { name })]
      : [],
  )
}

/**
 * Warns of a mix of stacked and separate etcd members. It works, but is rarely intended, and such a
 * cluster cannot move its members later.
 */
export const etcdNotMixed: Rule = ({ cluster, wire }) => {
  const members = etcdMachines(cluster)
  const stackedMembers = members.filter(({ roles }) => roles.includes('control-plane'))
  const separateMember = members.find(({ roles }) => !roles.includes('control-plane'))
  if (!separateMember || stackedMembers.length === 0 || wire.spec.controlPlane?.hosted) return []

  const data = {
    name: separateMember.name,
    others: joinNames(stackedMembers.map(({ name }) => name)),
  }
  return [
    warningAt(
      'etcd-partly-stacked',
      machinePath(cluster.machines.indexOf(separateMember), 'roles'),
      data,
    ),
  ]
}

export const rolesOnce: Rule = ({ cluster }) =>
  cluster.machines.flatMap(({ name, roles }, i) =>
    roles.flatMap((role, j) =>
      roles.indexOf(role) < j
        ? [warningAt('duplicate-role', machinePath(i, 'roles', j), { name, role })]
        : [],
    ),
  )
