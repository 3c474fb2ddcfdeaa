import { fixedIpv6 } from '../features/dual-stack/config.js'
import { fixedProxyMode } from '../features/proxy-mode/config.js'
import {
  type Cluster,
  etcdMachines,
  getTopology,
  hasEtcdPod,
  type MachineSpec,
  sameMachine,
} from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import { abandonedEndpoint, refusedEndpoint } from './endpoint-move.js'
import { podCidrOf } from './pod-cidr.js'

/**
 * Existing Services and pods keep their addresses, Nodes their pod subnet, and running pods their
 * DNS domain: one half of the cluster would use the old value, the other half the new one.
 */
const fixedNetwork = (applied: Cluster, desired: Cluster): Problem[] => {
  const [was, now] = [applied.network, desired.network]
  // With zones, only the identity of the etcd cluster depends on it, and no machine gives a reason
  // to change it.
  const sameMachineSubnet =
    !now.zoneSubnets &&
    desired.machines.every((machine) => {
      const before = applied.machines.find(({ address }) => address === machine.address)
      return (
        !before ||
        podCidrOf(
          { ...desired, network: { ...now, machineSubnet: was.machineSubnet } },
          machine,
        ) === podCidrOf(desired, machine)
      )
    })

  const fields = [
    'podSubnet',
    'serviceSubnet',
    'dnsDomain',
    ...(sameMachineSubnet ? [] : ['machineSubnet' as const]),
  ] as const

  return fields
    .filter((field) => was[field] !== now[field])
    .map((field) =>
      problem('field-cannot-change', {
        field: `spec.network.${field}`,
        was: was[field],
        now: now[field],
      }),
    )
}

/**
 * Running pods keep the interfaces and routes of their plugin. Between `none` and a manifest, only
 * the installer of the owner's plugin changes.
 */
const fixedPlugin = (
  { network: { plugin: was } }: Cluster,
  { network: { plugin: now } }: Cluster,
): Problem[] =>
  (was.kind === 'routed') === (now.kind === 'routed')
    ? []
    : [
        problem('field-cannot-change', {
          field: 'spec.network.plugin',
          was: was.kind,
          now: now.kind,
        }),
      ]

const placeOfEtcd = (cluster: Cluster): string => {
  const { external } = cluster.etcd
  if (external) {
    return `the external etcd cluster ${external.endpoints.join(', ')}${external.prefix ? ` under ${external.prefix}` : ''}`
  }
  if (cluster.machines.some(({ etcdService }) => etcdService)) {
    return 'etcd on control planes and separate machines'
  }

  return getTopology(cluster) === 'stacked'
    ? 'etcd on the control planes'
    : 'etcd on separate machines'
}

/**
 * API servers that start with another etcd find an empty store. Two lists of endpoints with a
 * common one belong to the same etcd cluster, because quorate uses no endpoints of different
 * clusters (steps/user-etcd.ts). Members of this cluster have the data when they have joined.
 */
const movedEtcd = (applied: Cluster, desired: Cluster): Problem[] => {
  const [was, now] = [applied.etcd.external, desired.etcd.external]
  const same =
    was && now
      ? was.prefix === now.prefix &&
        was.endpoints.some((endpoint) => now.endpoints.includes(endpoint))
      : getTopology(applied) === getTopology(desired) ||
        (!was && !now && missingMembers(applied, desired).length === 0)

  return same
    ? []
    : [problem('etcd-cannot-move', { was: placeOfEtcd(applied), now: placeOfEtcd(desired) })]
}

/** Machines with an etcd member in a new file, but not in the running cluster. */
export const missingMembers = (applied: Cluster, desired: Cluster): MachineSpec[] =>
  etcdMachines(desired).filter(
    (machine) =>
      !etcdMachines(applied).some(
        (other) => sameMachine(machine, other) && hasEtcdPod(machine) === hasEtcdPod(other),
      ),
  )

const partsOf = ({ roles }: MachineSpec): string[] => {
  const serves = (['control-plane', 'etcd'] as const).filter((role) => roles.includes(role))
  return roles.includes('control-plane') || roles.includes('worker')
    ? [...serves, 'worker']
    : serves
}

/**
 * The programs and keys of the role would stay on the machine and continue to serve. A load
 * balancer is stopped (steps/balancer.ts).
 */
const lostRoles = (applied: Cluster, desired: Cluster): Problem[] =>
  desired.machines.flatMap((machine) => {
    const before = applied.machines.find((candidate) => sameMachine(candidate, machine))

    // API servers use separate members, so this one can leave.
    const canLeave = (part: string): boolean =>
      part === 'etcd' &&
      before !== undefined &&
      hasEtcdPod(before) &&
      getTopology(desired) !== 'stacked'

    const role =
      before && partsOf(before).find((part) => !partsOf(machine).includes(part) && !canLeave(part))
    const { name, address, roles } = machine

    return role
      ? [
          problem(
            'role-cannot-be-taken',
            { role, address, roles: roles.join(',') },
            { machine: name },
          ),
        ]
      : []
  })

const served = (applied: Cluster, desired: Cluster, begun: readonly Cluster[]): Problem[] => {
  const moved = movedEtcd(applied, desired)
  const refused = refusedEndpoint(applied, desired)
  const abandoned =
    refused.length > 0 ? [] : begun.flatMap((one) => abandonedEndpoint(applied, one, desired))

  return [
    ...moved,
    ...refused,
    ...abandoned,
    ...(moved.length > 0 ? [] : lostRoles(applied, desired)),
  ]
}

/**
 * Finds changes that a running cluster cannot apply. `restored` = it receives all data again, and
 * is not in service meanwhile. `begun`: the clusters of unfinished changes.
 */
export const refusedChanges = (
  applied: Cluster,
  desired: Cluster,
  { restored = false, begun = [] }: { restored?: boolean; begun?: readonly Cluster[] } = {},
): Problem[] => [
  ...fixedNetwork(applied, desired),
  ...fixedIpv6(applied, desired),
  ...fixedPlugin(applied, desired),
  ...fixedProxyMode(applied, desired),
  ...(restored ? [] : served(applied, desired, begun)),
]
