import {
  controlPlanes,
  etcdMachines,
  getTopology,
  type MachineSpec,
  quorumSize,
} from '../../model/cluster.js'
import { doubtful, type Finding, wrong } from '../finding.js'
import { listed, machinePath, type Rule } from './rule.js'

const etcdGuidanceLimit = 7

export const someControlPlane: Rule = ({ cluster, wire }) =>
  controlPlanes(cluster).length > 0 || wire.spec.controlPlane?.hosted
    ? []
    : [{ ...wrong('no-control-plane', ['spec', 'machines']), atKey: true }]

export const someEtcd: Rule = ({ cluster }) =>
  cluster.etcd.external || etcdMachines(cluster).length > 0
    ? []
    : [{ ...wrong('no-etcd', ['spec', 'machines']), atKey: true }]

export const oneEtcd: Rule = ({ cluster }) => {
  const own = etcdMachines(cluster)
  if (!cluster.etcd.external || own.length === 0) return []

  return [
    {
      ...wrong('etcd-both-internal-and-external', ['spec', 'etcd', 'external'], {
        machines: listed(own.map((m) => m.name)),
      }),
      atKey: true,
    },
  ]
}

/** Reported at the roles of the last member: remove that one, or add another after it. */
export const oddMembers: Rule = ({ cluster }): Finding[] => {
  const members = etcdMachines(cluster)
  const last = members.at(-1)
  if (!last || cluster.etcd.external) return []

  const count = members.length
  const path = machinePath(cluster.machines.indexOf(last), 'roles')
  const quorum = quorumSize(count)
  const data = { count, quorum, survives: count - quorum, odd: count - 1, more: count + 1 }
  if (count % 2 === 0 && !cluster.etcd.allowEvenMembers) {
    return [wrong('even-etcd-members', path, data)]
  }

  const cost =
    count === 2
      ? 'The API stops while either is down, also during upgrades'
      : 'A split into equal halves stops both'
  if (count % 2 === 0) return [doubtful('even-members-allowed', path, { ...data, cost })]

  return count > etcdGuidanceLimit ? [doubtful('many-etcd-members', path, { count, quorum })] : []
}

/**
 * A single machine of a kind is a choice, not a mistake. Reported once, even if it applies to both
 * kinds.
 */
export const redundancy: Rule = ({ cluster, wire }) => {
  const planes = wire.spec.controlPlane?.hosted ? [] : controlPlanes(cluster)
  const members = cluster.etcd.external ? [] : etcdMachines(cluster)

  const single = (only: MachineSpec, what: string, loses: string): Finding =>
    doubtful('single-machine-for-role', machinePath(cluster.machines.indexOf(only), 'roles'), {
      what,
      machine: only.name,
      loses,
      more: 'two machines with the same roles',
    })

  const [plane, member] = [
    planes.length === 1 ? planes[0] : undefined,
    members.length === 1 ? members[0] : undefined,
  ]
  if (plane && plane === member) return [single(plane, 'control plane and etcd member', 'cluster')]

  return [
    ...(plane ? [single(plane, 'control plane', 'API')] : []),
    ...(member ? [single(member, 'etcd member', 'cluster')] : []),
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
      ? [wrong('control-plane-without-etcd', machinePath(i, 'roles'), { name })]
      : [],
  )
}

/** It works, but is rarely meant, and such a cluster cannot move its members later. */
export const etcdNotMixed: Rule = ({ cluster, wire }) => {
  const [beside, alone] = [true, false].map((desired) =>
    etcdMachines(cluster).filter((machine) => machine.roles.includes('control-plane') === desired),
  )
  const [first] = alone ?? []
  if (!first || !beside?.length || wire.spec.controlPlane?.hosted) return []

  const data = { name: first.name, others: listed(beside.map((m) => m.name)) }
  return [
    doubtful('etcd-partly-stacked', machinePath(cluster.machines.indexOf(first), 'roles'), data),
  ]
}

export const rolesOnce: Rule = ({ cluster }) =>
  cluster.machines.flatMap(({ name, roles }, i) =>
    roles.flatMap((role, j) =>
      roles.indexOf(role) < j
        ? [doubtful('duplicate-role', machinePath(i, 'roles', j), { name, role })]
        : [],
    ),
  )
