// Refuses cluster file changes that an existing cluster cannot follow. `applied` is the last
// applied cluster file, `desired` the new one.

import { validateIpv6Change } from '../features/dual-stack/config.js'
import { validateProxyModeChange } from '../features/proxy-mode/config.js'
import {
  type Cluster,
  etcdMachines,
  getTopology,
  hasEtcdPod,
  isNode,
  isSameMachine,
  type MachineSpec,
} from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import { findAbandonedEndpoint, validateEndpointChange } from './endpoint-move.js'
import { getNodePodCidr } from './pod-cidr.js'

const networkReasons = {
  podSubnet: 'nodes keep their pod subnets',
  serviceSubnet: 'Services keep their addresses',
  dnsDomain: 'running pods keep their DNS domain',
  machineSubnet: "the nodes' pod subnets and the identity of etcd depend on it",
}

/**
 * Existing Services and pods keep their addresses, Nodes their pod subnet, and running pods their
 * DNS domain: one half of the cluster would use the old value, the other half the new one.
 */
const validateNetworkChange = (applied: Cluster, desired: Cluster): Problem[] => {
  const previous = applied.network
  const next = desired.network

  // machineSubnet may change if every node keeps its pod CIDR. With zone subnets it is immutable:
  // only the etcd cluster's identity depends on it then, and no machine needs it changed.
  const keepsPodCidrs =
    !next.zoneSubnets &&
    desired.machines.every((machine) => {
      const appliedMachine = applied.machines.find(({ address }) => address === machine.address)
      if (!appliedMachine) return true

      const withOldSubnet = {
        ...desired,
        network: { ...next, machineSubnet: previous.machineSubnet },
      }
      return getNodePodCidr(withOldSubnet, machine) === getNodePodCidr(desired, machine)
    })

  const fields = [
    'podSubnet',
    'serviceSubnet',
    'dnsDomain',
    ...(keepsPodCidrs ? [] : ['machineSubnet' as const]),
  ] as const

  return fields
    .filter((field) => previous[field] !== next[field])
    .map((field) =>
      problem('field-cannot-change', {
        field: `spec.network.${field}`,
        was: previous[field],
        now: next[field],
        reason: networkReasons[field],
      }),
    )
}

const describeEtcdLocation = (cluster: Cluster): string => {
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
 * Refuses a switch to another etcd cluster, where API servers would find an empty store. External
 * endpoint lists that overlap are the same cluster, because quorate never mixes endpoints of
 * different clusters (steps/user-etcd.ts). For quorate's own etcd, the topology may change once all
 * desired members have joined and so have the data.
 */
const validateEtcdChange = (applied: Cluster, desired: Cluster): Problem[] => {
  const previous = applied.etcd.external
  const next = desired.etcd.external
  const isSameEtcd =
    previous && next
      ? previous.prefix === next.prefix &&
        previous.endpoints.some((endpoint) => next.endpoints.includes(endpoint))
      : getTopology(applied) === getTopology(desired) ||
        (!previous && !next && findMissingEtcdMembers(applied, desired).length === 0)

  return isSameEtcd
    ? []
    : [
        problem('etcd-cannot-move', {
          was: describeEtcdLocation(applied),
          now: describeEtcdLocation(desired),
        }),
      ]
}

/** Machines with an etcd member in a new file, but not in the running cluster. */
export const findMissingEtcdMembers = (applied: Cluster, desired: Cluster): MachineSpec[] =>
  etcdMachines(desired).filter(
    (machine) =>
      !etcdMachines(applied).some(
        (other) => isSameMachine(machine, other) && hasEtcdPod(machine) === hasEtcdPod(other),
      ),
  )

/**
 * The roles that a machine cannot lose. A control plane runs a kubelet, so it counts as a worker.
 */
const listEffectiveRoles = ({ roles }: MachineSpec): string[] => {
  const serverRoles = (['control-plane', 'etcd'] as const).filter((role) => roles.includes(role))
  return isNode({ roles }) ? [...serverRoles, 'worker'] : serverRoles
}

/**
 * A machine cannot lose a role, because its components and keys would stay on the machine and
 * continue to serve. The balancer role is exempt, because its services are stopped
 * (steps/balancer.ts).
 */
const findRemovedRoles = (applied: Cluster, desired: Cluster): Problem[] =>
  desired.machines.flatMap((machine) => {
    const appliedMachine = applied.machines.find((candidate) => isSameMachine(candidate, machine))

    // A stacked etcd member may leave once the API servers use dedicated etcd machines.
    const canLeave = (role: string): boolean =>
      role === 'etcd' &&
      appliedMachine !== undefined &&
      hasEtcdPod(appliedMachine) &&
      getTopology(desired) !== 'stacked'

    const removedRole =
      appliedMachine &&
      listEffectiveRoles(appliedMachine).find(
        (role) => !listEffectiveRoles(machine).includes(role) && !canLeave(role),
      )
    const { name, address, roles } = machine

    if (!removedRole) return []

    const data = { role: removedRole, address, roles: roles.join(',') }
    return [problem('role-cannot-be-taken', data, { machine: name })]
  })

const validateLiveChanges = (
  applied: Cluster,
  desired: Cluster,
  interruptedTargets: readonly Cluster[],
): Problem[] => {
  const etcdProblems = validateEtcdChange(applied, desired)
  const endpointProblems = validateEndpointChange(applied, desired)
  const interruptedChangeProblems =
    endpointProblems.length > 0
      ? []
      : interruptedTargets.flatMap((target) => findAbandonedEndpoint(applied, target, desired))

  return [
    ...etcdProblems,
    ...endpointProblems,
    ...interruptedChangeProblems,
    ...(etcdProblems.length > 0 ? [] : findRemovedRoles(applied, desired)),
  ]
}

/**
 * Finds changes that cannot be applied to a running cluster. `restored` means that the cluster is
 * being restored and is out of service meanwhile. `begun` lists the targets of unfinished changes.
 */
export const findUnsupportedChanges = (
  applied: Cluster,
  desired: Cluster,
  { restored = false, begun = [] }: { restored?: boolean; begun?: readonly Cluster[] } = {},
): Problem[] => [
  ...validateNetworkChange(applied, desired),
  ...validateIpv6Change(applied, desired),
  ...validateProxyModeChange(applied, desired),
  ...(restored ? [] : validateLiveChanges(applied, desired, begun)),
]
