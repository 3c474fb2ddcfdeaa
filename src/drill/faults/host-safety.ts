// Decides which faults are safe on existing hosts, which, unlike a lab, may serve real users. A
// blocker always excludes a fault. A risk excludes it unless the user requests the fault.

import { getTiming } from '../../config/timing.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  type MachineSpec,
  nodes,
  type Role,
  workers,
} from '../../model/cluster.js'
import { hasLogin } from '../../model/condition.js'
import type { FaultSpec, VictimRole } from './fault.js'

/**
 * The state of the hosts right before a drill. An absent field was not observed and excludes no
 * fault.
 */
export interface HostsState {
  /** By machine name: the tools that faults need and that are missing there. */
  missingTools?: Readonly<Record<string, readonly string[]>>
  /** The checks that do not pass. */
  failing?: readonly { id: string; evidence: string }[]
  /** The nodes with a ready CoreDNS pod. */
  dns?: readonly string[]
  /** The machines that quorate itself runs on. */
  localMachines?: readonly string[]
  /** Whether the operator can turn machines off and on. */
  hasPowerSwitch?: boolean
}

const machineRoleByVictim: Readonly<Record<VictimRole, Role | 'any' | 'none'>> = {
  nothing: 'none',
  'etcd leader': 'etcd',
  'etcd follower': 'etcd',
  'etcd leader and a follower': 'etcd',
  'as many etcd members as quorum cannot spare': 'etcd',
  'API server behind the endpoint': 'control-plane',
  'another API server': 'control-plane',
  'API server with an etcd of its own': 'control-plane',
  'controller-manager leader': 'control-plane',
  'scheduler leader': 'control-plane',
  'control plane': 'control-plane',
  'every control plane': 'control-plane',
  'virtual IP holder': 'balancer',
  'virtual IP holder and another balancer': 'balancer',
  'every balancer': 'balancer',
  worker: 'worker',
  'every worker': 'worker',
  'machine without the role balancer': 'any',
  'one machine with CoreDNS': 'any',
  'every machine with CoreDNS': 'any',
  zone: 'any',
  'each machine in turn': 'any',
  'every machine': 'any',
}

/** The machines that a fault may choose. */
export const listVictimCandidates = ({ victim }: FaultSpec, cluster: Cluster): MachineSpec[] => {
  if (victim.endsWith('CoreDNS')) return nodes(cluster)

  const machinesByRole = {
    etcd: etcdMachines(cluster),
    'control-plane': cluster.hosted ? nodes(cluster.hosted.host) : controlPlanes(cluster),
    balancer: balancers(cluster),
    worker: workers(cluster),
    any: cluster.machines,
    none: [],
  }

  return machinesByRole[machineRoleByVictim[victim]]
}

/**
 * Id prefixes of the checks that must pass for the cluster to tolerate losing a machine with this
 * role.
 */
const redundancyChecksByRole: Readonly<Record<Role, readonly string[]>> = {
  // Losing an etcd member also takes down the API server on the same machine.
  etcd: ['etcd/', 'control-plane/ready', 'balancer/backends'],
  'control-plane': [
    'etcd/members',
    'etcd/one-leader',
    'control-plane/ready',
    'hosted/',
    'balancer/backends',
    'leases/',
  ],
  balancer: ['balancer/running', 'balancer/backends', 'virtual-ip/'],
  worker: ['nodes/ready', 'nodes/services', 'dns/replicas'],
}

/** A process fault affects one role. Any other fault affects every role of its machine. */
const listAffectedRoles = (fault: FaultSpec, cluster: Cluster, role: Role | 'any'): Role[] => {
  if (fault.category === 'process') return [role === 'any' ? 'worker' : role]

  const machineRoles = listVictimCandidates(fault, cluster).flatMap(({ roles }) => roles)
  return role === 'any' ? machineRoles : [role, ...machineRoles]
}

const describeBlockingCheck = (
  fault: FaultSpec,
  cluster: Cluster,
  { failing = [] }: HostsState,
): string | undefined => {
  const role = machineRoleByVictim[fault.victim]
  if (role === 'none') return undefined

  const affectedRoles = listAffectedRoles(fault, cluster, role)
  const requiredPrefixes = [
    'machines/reachable',
    'endpoint/answers',
    ...affectedRoles.flatMap((affectedRole) => redundancyChecksByRole[affectedRole]),
  ]

  const failure = failing.find(({ id }) => requiredPrefixes.some((prefix) => id.startsWith(prefix)))
  if (!failure) return undefined

  return `the cluster may not survive it while the check ${failure.id} fails (${failure.evidence})`
}

const causesRestart = ({ mechanism }: FaultSpec): boolean =>
  mechanism.kind === 'reboot' ||
  mechanism.kind === 'power' ||
  (mechanism.kind === 'script' && ['kill-process', 'stop-unit'].includes(mechanism.script))

/** Why a fault must not or cannot run on these hosts, not even on request. */
export const findHostBlocker = (
  fault: FaultSpec,
  cluster: Cluster,
  hostsState: HostsState,
): string | undefined => {
  if (fault.labOnly) return 'only machines created by quorate can be acted on from outside'
  if (fault.mechanism.kind === 'power' && !hostsState.hasPowerSwitch) {
    return 'it needs --power-off and --power-on, or a terminal and --only with its name'
  }
  if (cluster.observed?.apiOnly) return describeBlockingCheck(fault, cluster, hostsState)

  const names = listVictimCandidates(fault, cluster).map(({ name }) => name)
  const hostWithoutLogin = names.find((name) => !hasLogin(cluster, name))
  if (hostWithoutLogin) return `quorate cannot log in to ${hostWithoutLogin}`

  for (const tool of fault.tools ?? []) {
    const hostsWithoutTool = names.filter((name) => hostsState.missingTools?.[name]?.includes(tool))
    if (hostsWithoutTool.length > 0) {
      return `it needs the command ${tool}, which is missing on ${hostsWithoutTool.join(', ')}`
    }
  }

  const startupFinding = cluster.observed?.findings.find(
    ({ cannotStart, host = '' }) => cannotStart && names.includes(host),
  )
  if (startupFinding && causesRestart(fault)) {
    return `a component on ${startupFinding.host} would not start again (the finding ${startupFinding.rule} of quorate doctor)`
  }

  return describeBlockingCheck(fault, cluster, hostsState)
}

const describeDnsRisk = (
  fault: FaultSpec,
  cluster: Cluster,
  { dns = [] }: HostsState,
): string | undefined => {
  if (dns.length !== 1) return undefined

  const [dnsNode] = dns
  const canAffectDnsNode = listVictimCandidates(fault, cluster).some(({ name }) => name === dnsNode)
  if (!canAffectDnsNode) return undefined

  const isolatesMachine =
    fault.category === 'network' &&
    ['holder-lost', 'holder-deaf', 'control-plane-lost'].includes(fault.predicted)
  if (!isolatesMachine && !fault.victim.endsWith('CoreDNS')) return undefined

  return `applications would lose DNS, which runs only on ${dnsNode}`
}

const describeOtherTrafficRisk = (fault: FaultSpec, cluster: Cluster): string | undefined => {
  if (fault.category === 'process' && machineRoleByVictim[fault.victim] !== 'balancer') {
    return undefined
  }

  const [otherTraffic] = listVictimCandidates(fault, cluster).flatMap(
    ({ name }) => cluster.observed?.machines[name]?.otherTraffic ?? [],
  )
  return otherTraffic && `it also interrupts other traffic, because ${otherTraffic}`
}

/** On a host with a cluster resource manager, any process may be one of the managed resources. */
const describeFencingRisk = (fault: FaultSpec, cluster: Cluster): string | undefined => {
  for (const { name } of listVictimCandidates(fault, cluster)) {
    const manager = cluster.observed?.machines[name]?.resourceManager
    if (manager) {
      return `${manager} runs on ${name}, and may move its resources or fence the machine`
    }
  }

  return undefined
}

/**
 * The longest API outage during which nodes stay Ready. A node renews its lease after a quarter of
 * the lease duration, so that much of the grace period may have passed when the API fails.
 */
export const getNodeOutageToleranceMs = (cluster: Cluster): number => {
  const { monitorGraceMs, leaseDurationMs } = getTiming(cluster).node
  return monitorGraceMs - leaseDurationMs / 4
}

export const nodesNotReadyRisk =
  'nodes could become NotReady, and their pods would leave their Services'

/**
 * Why a fault would disrupt users of these hosts, or why it may need manual repair. Such a fault
 * runs only on request.
 */
export const findHostRisk = (
  fault: FaultSpec,
  cluster: Cluster,
  hostsState: HostsState,
): string | undefined => {
  const { riskOnHosts, victim } = fault
  const declaredRisk = typeof riskOnHosts === 'function' ? riskOnHosts(cluster) : riskOnHosts
  if (declaredRisk) return declaredRisk
  if (victim === 'virtual IP holder' && balancers(cluster).length < 2) {
    return 'the cluster does not survive it, because it has only one balancer'
  }

  return (
    describeFencingRisk(fault, cluster) ??
    describeOtherTrafficRisk(fault, cluster) ??
    describeDnsRisk(fault, cluster, hostsState)
  )
}
