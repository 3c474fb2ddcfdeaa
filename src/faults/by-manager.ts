import { addressMoveMs } from '../config/outage/entry.js'
import type { Cluster } from '../model/cluster.js'
import type { ProgramFault, TrafficFault } from '../virtual-ip/faults.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { managerOf, managers } from '../virtual-ip/managers.js'
import type { Expectations, FaultSpec } from './fault.js'
import { candidatesOf } from './on-hosts.js'

const byHolders: Record<'two' | 'none', Expectations> = {
  two: { splitIsTheFault: true, claimSeen: 'virtual-ip/one-holder' },
  none: { noHolder: true, claimSeen: 'virtual-ip/one-holder', also: { 'API server directly': 'nothing' } },
}

/** What the faults of a manager's own programs and traffic have in common. */
export const ofManager = (
  manager: VirtualIpManager,
  { holders }: ProgramFault | TrafficFault,
): Pick<FaultSpec, 'manager' | 'requires' | 'expects'> => ({
  manager: manager.id,
  requires: { holds: (cluster) => managerOf(cluster) === manager, otherwise: `the cluster has no virtual IP that ${manager.title} moves` },
  expects: holders ? byHolders[holders] : {},
})

/** The fault is about a manager that the cluster does not use. Without a virtual IP, the default one stands for all. */
export const isOfOtherManager = ({ manager }: FaultSpec, cluster: Cluster): boolean =>
  manager !== undefined && manager !== (managerOf(cluster) ?? managers[0])?.id

/** A fault stays this long after the address should have moved, so that a second holder would show. */
const afterMoveMs = 2000

/** Adapts a fault to a manager that promises a single holder, and that may need longer to move the address than the fault would last. */
export const fitToManager = (fault: FaultSpec, cluster: Cluster): FaultSpec => {
  if (!managerOf(cluster)?.faults.isExclusive || fault.control || cluster.observed) return fault
  const { mechanism } = fault
  const isPartition = mechanism.kind === 'script' && mechanism.script === 'drop-packets'
  if (!isPartition && !fault.manager && fault.category !== 'machine') return fault
  if (!candidatesOf(fault, cluster).some(({ roles }) => roles.includes('balancer'))) return fault
  const { highMs } = addressMoveMs(cluster, 'holderLost')
  const holdMs = Number.isFinite(highMs) ? Math.max(fault.holdMs, highMs + afterMoveMs) : fault.holdMs
  // A machine that is off or frozen sends no samples.
  if (fault.category === 'machine') return { ...fault, holdMs }
  const { splitIsTheFault: _, ...expects } = fault.expects
  return { ...fault, holdMs, expects: { ...expects, oneHolder: true } }
}
