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
 * The state of hosts right before a drill. What is absent was not observed, and excludes no fault.
 */
export interface HostsNow {
  /** By machine: the tools of faults that it does not have. */
  lacking?: Readonly<Record<string, readonly string[]>>
  /** The checks that do not pass. */
  failing?: readonly { id: string; evidence: string }[]
  /** The nodes with a ready CoreDNS pod. */
  dns?: readonly string[]
}

const roleOfVictim: Readonly<Record<VictimRole, Role | 'any' | 'none'>> = {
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
export const candidatesOf = ({ victim }: FaultSpec, cluster: Cluster): MachineSpec[] => {
  if (victim.endsWith('CoreDNS')) return nodes(cluster)

  const planes = cluster.hosted ? nodes(cluster.hosted.host) : controlPlanes(cluster)
  const machines = {
    etcd: etcdMachines(cluster),
    'control-plane': planes,
    balancer: balancers(cluster),
    worker: workers(cluster),
  }

  return { ...machines, any: cluster.machines, none: [] }[roleOfVictim[victim]]
}

/**
 * Beginnings of the ids of the checks that prove that the loss of a machine with this role can be
 * borne.
 */
const checksOfSpare: Readonly<Record<Role, readonly string[]>> = {
  // The API server beside a member is lost with it.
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

const failureInTheWay = (
  fault: FaultSpec,
  cluster: Cluster,
  { failing = [] }: HostsNow,
): string | undefined => {
  const role = roleOfVictim[fault.victim]
  if (role === 'none') return undefined

  const isProgram = fault.category === 'process'
  const ofMachines = candidatesOf(fault, cluster).flatMap(({ roles }) => roles)
  const roles =
    role === 'any'
      ? isProgram
        ? ['worker' as const]
        : ofMachines
      : [role, ...(isProgram ? [] : ofMachines)]

  const desired = [
    'machines/reachable',
    'endpoint/answers',
    ...roles.flatMap((one) => checksOfSpare[one]),
  ]

  const failure = failing.find(({ id }) => desired.some((start) => id.startsWith(start)))
  return (
    failure &&
    `the cluster may not survive it while the check ${failure.id} fails (${failure.evidence})`
  )
}

const restarts = ({ mechanism }: FaultSpec): boolean =>
  mechanism.kind === 'reboot' ||
  (mechanism.kind === 'script' && ['kill-process', 'stop-unit'].includes(mechanism.script))

/** Why a fault must not or cannot run on these hosts, not even on request. */
export const obstacleOf = (
  fault: FaultSpec,
  cluster: Cluster,
  now: HostsNow,
): string | undefined => {
  if (fault.labOnly) return 'only machines made by quorate can be acted on from outside'

  const names = candidatesOf(fault, cluster).map(({ name }) => name)
  const closed = names.find((name) => !hasLogin(cluster, name))
  if (closed) return `quorate cannot log in to ${closed}`

  for (const tool of fault.tools ?? []) {
    const without = names.filter((name) => now.lacking?.[name]?.includes(tool))
    if (without.length > 0) {
      return `it needs the program ${tool}, which is missing on ${without.join(', ')}`
    }
  }

  const broken = cluster.observed?.findings.find(
    ({ cannotStart, host = '' }) => cannotStart && names.includes(host),
  )
  if (broken && restarts(fault)) {
    return `a program of ${broken.host} would not start again (the finding ${broken.rule} of quorate doctor)`
  }

  return failureInTheWay(fault, cluster, now)
}

const takesDns = (
  fault: FaultSpec,
  cluster: Cluster,
  { dns = [] }: HostsNow,
): string | undefined => {
  const [only, other] = dns
  if (
    only === undefined ||
    other !== undefined ||
    !candidatesOf(fault, cluster).some(({ name }) => name === only)
  ) {
    return undefined
  }

  const takesMachine =
    fault.category === 'network' &&
    ['holder-lost', 'holder-deaf', 'control-plane-lost'].includes(fault.predicted)
  return takesMachine || fault.victim.endsWith('CoreDNS')
    ? `applications would lose DNS, which runs only on ${only}`
    : undefined
}

const takesOtherTraffic = (fault: FaultSpec, cluster: Cluster): string | undefined => {
  if (fault.category === 'process' && roleOfVictim[fault.victim] !== 'balancer') return undefined

  const [use] = candidatesOf(fault, cluster).flatMap(
    ({ name }) => cluster.observed?.machines[name]?.otherTraffic ?? [],
  )
  return use && `it also interrupts other traffic, because ${use}`
}

/** Any program of such a host can be one of its resources. */
const mayBeFenced = (fault: FaultSpec, cluster: Cluster): string | undefined => {
  const [reason] = candidatesOf(fault, cluster).flatMap(({ name }) => {
    const manager = cluster.observed?.machines[name]?.resourceManager
    return manager
      ? `${manager} runs on ${name}, and may move its resources or fence the machine`
      : []
  })

  return reason
}

/**
 * A node renews its lease after a quarter of its duration, so that much of the grace period may be
 * over when the API fails.
 */
export const nodesOutlastMs = (cluster: Cluster): number => {
  const { monitorGraceMs, leaseDurationMs } = getTiming(cluster).node
  return monitorGraceMs - leaseDurationMs / 4
}

export const nodesNotReady =
  'nodes could become NotReady, and their pods would leave their Services'

/**
 * Why users would suffer from a fault on these hosts, or why it may need a repair by hand. Then it
 * runs only on request.
 */
export const harmOf = (fault: FaultSpec, cluster: Cluster, now: HostsNow): string | undefined => {
  const { namedOnHosts, victim } = fault
  const declared = typeof namedOnHosts === 'function' ? namedOnHosts(cluster) : namedOnHosts
  if (declared) return declared
  if (victim === 'virtual IP holder' && balancers(cluster).length < 2) {
    return 'the cluster does not survive it, because it has only one balancer'
  }

  return (
    mayBeFenced(fault, cluster) ??
    takesOtherTraffic(fault, cluster) ??
    takesDns(fault, cluster, now)
  )
}
