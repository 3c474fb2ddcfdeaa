import { addressMoveMs, holderDeafMs } from '../../config/outage/entry.js'
import { type Cluster, etcdMachines } from '../../model/cluster.js'
import type { ProgramFault, TrafficFault } from '../../virtual-ip/faults.js'
import type { VirtualIpManager } from '../../virtual-ip/manager.js'
import { getVipManager, managers } from '../../virtual-ip/managers.js'
import type { Expectations, FaultSpec } from './fault.js'
import { candidatesOf } from './on-hosts.js'

const byHolders: Record<'two' | 'none', Expectations> = {
  two: { splitIsTheFault: true, claimSeen: 'virtual-ip/one-holder' },
  none: {
    noHolder: true,
    claimSeen: 'virtual-ip/one-holder',
    also: { 'API server directly': 'nothing' },
  },
}

/** What the faults of a manager's own programs and traffic have in common. */
export const ofManager = (
  manager: VirtualIpManager,
  { holders }: ProgramFault | TrafficFault,
): Pick<FaultSpec, 'manager' | 'requires' | 'expects'> => ({
  manager: manager.id,
  requires: {
    holds: (cluster) => getVipManager(cluster) === manager,
    otherwise: `the cluster has no virtual IP that ${manager.title} moves`,
  },
  expects: holders ? byHolders[holders] : {},
})

/**
 * The fault is about a manager that the cluster does not use. Without a virtual IP, the default one
 * stands for all.
 */
export const isOfOtherManager = ({ manager }: FaultSpec, cluster: Cluster): boolean =>
  manager !== undefined && manager !== (getVipManager(cluster) ?? managers[0])?.id

/**
 * A fault stays this long after the address should have moved, so that a second holder would show.
 */
const afterMoveMs = 2000

/**
 * A balancer that hears no holder takes the address. If it is cut off from all machines, it notices
 * that and gives the address up. If it is only cut off from the holder, it keeps it.
 */
const withSecondHolder = (fault: FaultSpec, cluster: Cluster): FaultSpec => {
  const expecting = (more: Expectations): FaultSpec => ({
    ...fault,
    expects: { ...fault.expects, ...more },
  })

  const balancersOnEtcd = etcdMachines(cluster).filter(({ roles }) =>
    roles.includes('balancer'),
  ).length
  if (fault.victim === 'etcd leader and a follower') {
    return balancersOnEtcd > 1 ? expecting({ splitIsTheFault: true }) : fault
  }
  if (fault.victim !== 'etcd leader' || balancersOnEtcd === 0) return fault

  const { highMs } = holderDeafMs(cluster)
  return expecting(Number.isFinite(highMs) ? { splitLimitMs: highMs } : { splitIsTheFault: true })
}

/**
 * Adapts a fault to the number of holders that the manager allows, and to the time that it needs to
 * move the address.
 */
export const fitToManager = (fault: FaultSpec, cluster: Cluster): FaultSpec => {
  const manager = getVipManager(cluster)
  if (!manager || fault.control) return fault

  const { mechanism } = fault
  const isPartition = mechanism.kind === 'script' && mechanism.script === 'drop-packets'
  if (!manager.faults.isExclusive || cluster.observed) {
    return isPartition ? withSecondHolder(fault, cluster) : fault
  }
  if (!isPartition && !fault.manager && fault.category !== 'machine') return fault
  if (!candidatesOf(fault, cluster).some(({ roles }) => roles.includes('balancer'))) return fault

  const { highMs } = addressMoveMs(cluster, 'holderLost')
  const holdMs = Number.isFinite(highMs)
    ? Math.max(fault.holdMs, highMs + afterMoveMs)
    : fault.holdMs

  // A machine that is off or frozen sends no samples.
  if (fault.category === 'machine') return { ...fault, holdMs }

  const { splitIsTheFault: _, ...expects } = fault.expects
  return { ...fault, holdMs, expects: { ...expects, oneHolder: true } }
}
