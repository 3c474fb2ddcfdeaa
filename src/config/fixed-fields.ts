import { fixedIpv6 } from '../features/dual-stack/config.js'
import { fixedProxyMode } from '../features/proxy-mode/config.js'
import { type Cluster, etcdMachines, hasEtcdPod, type MachineSpec, sameMachine, topologyOf } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import { abandonedEndpoint, refusedEndpoint } from './endpoint-move.js'
import { podCidrOf } from './pod-cidr.js'

/**
 * Existing Services and pods keep their addresses, Nodes their pod subnet, and running pods their DNS domain: one half of the cluster would
 * use the old value, the other half the new one.
 */
const fixedNetwork = (applied: Cluster, wanted: Cluster): Problem[] => {
  const [was, now] = [applied.network, wanted.network]
  // With zones, only the identity of the etcd cluster depends on it, and no machine gives a reason to change it.
  const sameMachineSubnet =
    !now.zoneSubnets &&
    wanted.machines.every((machine) => {
      const before = applied.machines.find(({ address }) => address === machine.address)
      return (
        !before || podCidrOf({ ...wanted, network: { ...now, machineSubnet: was.machineSubnet } }, machine) === podCidrOf(wanted, machine)
      )
    })
  const fields = ['podSubnet', 'serviceSubnet', 'dnsDomain', ...(sameMachineSubnet ? [] : ['machineSubnet' as const])] as const
  return fields
    .filter((field) => was[field] !== now[field])
    .map((field) => problem('field-cannot-change', { field: `spec.network.${field}`, was: was[field], now: now[field] }))
}

/**
 * Running pods keep the interfaces and routes of their plugin. Between `none` and a manifest, only the installer of the owner's plugin
 * changes.
 */
const fixedPlugin = ({ network: { plugin: was } }: Cluster, { network: { plugin: now } }: Cluster): Problem[] =>
  (was.kind === 'routed') === (now.kind === 'routed')
    ? []
    : [problem('field-cannot-change', { field: 'spec.network.plugin', was: was.kind, now: now.kind })]

const placeOfEtcd = (cluster: Cluster): string => {
  const { external } = cluster.etcd
  if (external) return `the external etcd cluster ${external.endpoints.join(', ')}${external.prefix ? ` under ${external.prefix}` : ''}`
  if (cluster.machines.some(({ etcdService }) => etcdService)) return 'etcd on control planes and separate machines'
  return topologyOf(cluster) === 'stacked' ? 'etcd on the control planes' : 'etcd on separate machines'
}

/**
 * API servers that start with another etcd find an empty store. Two lists of endpoints with a common one belong to the same etcd cluster,
 * because quorate uses no endpoints of different clusters (steps/user-etcd.ts). Members of this cluster have the data when they have joined.
 */
const movedEtcd = (applied: Cluster, wanted: Cluster): Problem[] => {
  const [was, now] = [applied.etcd.external, wanted.etcd.external]
  const same =
    was && now
      ? was.prefix === now.prefix && was.endpoints.some((one) => now.endpoints.includes(one))
      : topologyOf(applied) === topologyOf(wanted) || (!was && !now && missingMembers(applied, wanted).length === 0)
  return same ? [] : [problem('etcd-cannot-move', { was: placeOfEtcd(applied), now: placeOfEtcd(wanted) })]
}

/** Machines with an etcd member in a new file, but not in the running cluster. */
export const missingMembers = (applied: Cluster, wanted: Cluster): MachineSpec[] =>
  etcdMachines(wanted).filter(
    (one) => !etcdMachines(applied).some((other) => sameMachine(one, other) && hasEtcdPod(one) === hasEtcdPod(other)),
  )

const partsOf = ({ roles }: MachineSpec): string[] => {
  const serves = (['control-plane', 'etcd'] as const).filter((role) => roles.includes(role))
  return roles.includes('control-plane') || roles.includes('worker') ? [...serves, 'worker'] : serves
}

/** The programs and keys of the role would stay on the machine and continue to serve. A load balancer is stopped (steps/balancer.ts). */
const lostRoles = (applied: Cluster, wanted: Cluster): Problem[] =>
  wanted.machines.flatMap((machine) => {
    const before = applied.machines.find((one) => sameMachine(one, machine))
    // API servers use separate members, so this one can leave.
    const canLeave = (part: string): boolean =>
      part === 'etcd' && before !== undefined && hasEtcdPod(before) && topologyOf(wanted) !== 'stacked'
    const role = before && partsOf(before).find((part) => !partsOf(machine).includes(part) && !canLeave(part))
    const { name, address, roles } = machine
    return role ? [problem('role-cannot-be-taken', { role, address, roles: roles.join(',') }, { machine: name })] : []
  })

const served = (applied: Cluster, wanted: Cluster, begun: readonly Cluster[]): Problem[] => {
  const moved = movedEtcd(applied, wanted)
  const refused = refusedEndpoint(applied, wanted)
  const abandoned = refused.length > 0 ? [] : begun.flatMap((one) => abandonedEndpoint(applied, one, wanted))
  return [...moved, ...refused, ...abandoned, ...(moved.length > 0 ? [] : lostRoles(applied, wanted))]
}

/**
 * Finds changes that a running cluster cannot apply. `restored` = it receives all data again, and is not in service meanwhile. `begun`: the
 * clusters of unfinished changes.
 */
export const refusedChanges = (
  applied: Cluster,
  wanted: Cluster,
  { restored = false, begun = [] }: { restored?: boolean; begun?: readonly Cluster[] } = {},
): Problem[] => [
  ...fixedNetwork(applied, wanted),
  ...fixedIpv6(applied, wanted),
  ...fixedPlugin(applied, wanted),
  ...fixedProxyMode(applied, wanted),
  ...(restored ? [] : served(applied, wanted, begun)),
]
