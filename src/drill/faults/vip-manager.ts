// Adapts faults to the virtual IP manager, keepalived or Pacemaker. A holder is a balancer that has
// the virtual IP, and a split is a time with two holders. An exclusive manager never allows one.

import { addressMoveMs, holderDeafMs } from '../../config/outage/virtual-ip.js'
import { type Cluster, etcdMachines } from '../../model/cluster.js'
import type { TrafficFault, VipProcessFault } from '../../virtual-ip/faults.js'
import type { VirtualIpManager } from '../../virtual-ip/manager.js'
import { getVipManager, managers } from '../../virtual-ip/managers.js'
import type { Expectations, FaultSpec } from './fault.js'
import { listVictimCandidates } from './host-safety.js'

const expectationsByHolderCount: Record<'two' | 'none', Expectations> = {
  two: { causesTwoHolders: true, detectedByCheck: 'virtual-ip/one-holder' },
  none: {
    noHolder: true,
    detectedByCheck: 'virtual-ip/one-holder',
    also: { 'API server directly': 'nothing' },
  },
}

/** The fields shared by all faults that target a virtual IP manager's processes or traffic. */
export const buildManagerFaultFields = (
  manager: VirtualIpManager,
  { holders }: VipProcessFault | TrafficFault,
): Pick<FaultSpec, 'manager' | 'requires' | 'expects'> => ({
  manager: manager.id,
  requires: {
    isMet: (cluster) => getVipManager(cluster) === manager,
    unmetReason: `the cluster has no virtual IP that ${manager.title} moves`,
  },
  expects: holders ? expectationsByHolderCount[holders] : {},
})

/**
 * Whether the fault targets a virtual IP manager that the cluster does not use. A cluster without a
 * virtual IP is treated as using the default manager.
 */
export const targetsOtherVipManager = ({ manager }: FaultSpec, cluster: Cluster): boolean =>
  manager !== undefined && manager !== (getVipManager(cluster) ?? managers[0])?.id

/**
 * How long a fault stays active after the virtual IP should have moved, to expose a second holder.
 */
const afterMoveMs = 2000

/**
 * Allows for a second virtual IP holder during a partition. A balancer that receives nothing from
 * the holder takes the address. If it is cut off from all machines, it detects that and releases
 * the address. If it is cut off only from the holder, it keeps the address.
 */
const withSecondHolder = (fault: FaultSpec, cluster: Cluster): FaultSpec => {
  const withExpectations = (extra: Expectations): FaultSpec => ({
    ...fault,
    expects: { ...fault.expects, ...extra },
  })

  const colocatedBalancerCount = etcdMachines(cluster).filter(({ roles }) =>
    roles.includes('balancer'),
  ).length
  if (fault.victim === 'etcd leader and a follower') {
    return colocatedBalancerCount > 1 ? withExpectations({ causesTwoHolders: true }) : fault
  }
  if (fault.victim !== 'etcd leader' || colocatedBalancerCount === 0) return fault

  const { highMs } = holderDeafMs(cluster)
  return withExpectations(
    Number.isFinite(highMs) ? { splitLimitMs: highMs } : { causesTwoHolders: true },
  )
}

/** An unknown manager promises nothing about its holders, so only the clients' outage counts. */
const withoutHolderRules = (fault: FaultSpec): FaultSpec =>
  fault.control === 'must-hold'
    ? fault
    : { ...fault, expects: { ...fault.expects, causesTwoHolders: true } }

/**
 * Adapts a fault to the number of holders that the manager allows, and to the time that it needs to
 * move the address.
 */
export const adaptToVipManager = (fault: FaultSpec, cluster: Cluster): FaultSpec => {
  if (cluster.foreignVirtualIp) return withoutHolderRules(fault)

  const manager = getVipManager(cluster)
  if (!manager || fault.control) return fault

  const { mechanism } = fault
  const isPartition = mechanism.kind === 'script' && mechanism.script === 'drop-packets'
  if (!manager.faults.isExclusive || cluster.observed) {
    return isPartition ? withSecondHolder(fault, cluster) : fault
  }

  const canMoveAddress = isPartition || Boolean(fault.manager) || fault.category === 'machine'
  if (!canMoveAddress) return fault

  const canAffectBalancer = listVictimCandidates(fault, cluster).some(({ roles }) =>
    roles.includes('balancer'),
  )
  if (!canAffectBalancer) return fault

  const { highMs } = addressMoveMs(cluster, 'holderLost')
  const holdMs = Number.isFinite(highMs)
    ? Math.max(fault.holdMs, highMs + afterMoveMs)
    : fault.holdMs

  // A machine that is off or frozen sends no samples, so `oneHolder` could not be verified.
  if (fault.category === 'machine') return { ...fault, holdMs }

  // This manager guarantees at most one holder, so require that even in a partition.
  const { causesTwoHolders: _, ...expects } = fault.expects
  return { ...fault, holdMs, expects: { ...expects, oneHolder: true } }
}
