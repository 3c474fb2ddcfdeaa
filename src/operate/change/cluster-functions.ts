// Decides whether the cluster can do without a machine: it needs an API server, an etcd quorum,
// enough load balancers and a worker. A machine is "impaired" if it was unreachable or failed a
// relevant check at the baseline, before the change.

import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  hasVirtualIp,
  type MachineSpec,
  quorumSize,
  workers,
} from '../../model/cluster.js'
import { decidesByMajority, neededBalancers } from '../../virtual-ip/managers.js'
import { type Baseline, listImpairedMachines } from './baseline.js'

/** A service that several machines provide together, such as etcd or the API. */
export interface ClusterFunction {
  /** What messages call one of its machines. */
  name: string
  listMachines: (cluster: Cluster) => MachineSpec[]
  /** How many of the machines must serve. */
  minAvailable: (total: number, cluster: Cluster) => number
  /** The checks that fail for a machine that does not serve. */
  checkIds: readonly string[]
  /**
   * The checks whose failure shows that a machine contributes nothing, not even a vote, so that it
   * is safe to stop. Default: all of `checkIds`.
   */
  getIdleCheckIds?: (cluster: Cluster) => readonly string[] | undefined
}

export const clusterFunctions: readonly ClusterFunction[] = [
  {
    name: 'API server',
    listMachines: controlPlanes,
    minAvailable: () => 1,
    checkIds: ['control-plane/ready'],
  },
  {
    name: 'etcd member',
    listMachines: etcdMachines,
    minAvailable: quorumSize,
    checkIds: ['etcd/members', 'etcd/one-leader', 'etcd/voting'],
  },
  {
    name: 'balancer',
    listMachines: (cluster) => (hasVirtualIp(cluster) ? balancers(cluster) : []),
    minAvailable: (total, cluster) => neededBalancers(cluster, total),
    checkIds: ['balancer/running', 'virtual-ip/standby', 'virtual-ip/quorum', 'virtual-ip/members'],
    // A balancer that cannot take over the virtual IP still votes in Pacemaker's quorum, so only
    // the quorum check shows that it is safe to stop.
    getIdleCheckIds: (cluster) => (decidesByMajority(cluster) ? ['virtual-ip/quorum'] : undefined),
  },
  { name: 'worker', listMachines: workers, minAvailable: () => 1, checkIds: ['nodes/ready'] },
]

export interface LostFunction extends ClusterFunction {
  /**
   * The peers that are unhealthy. Empty if there would be too few peers even if all were healthy.
   */
  down: string[]
}

/**
 * Finds the functions that the cluster loses while `machine` is stopped. `recoveredMachines` are
 * expected to serve again by then.
 */
export const findFunctionsLostWithout = (
  baseline: Baseline,
  machine: string,
  recoveredMachines: readonly string[] = [],
): LostFunction[] => {
  const { cluster } = baseline

  const findLoss = (clusterFunction: ClusterFunction): LostFunction | undefined => {
    const members = clusterFunction.listMachines(cluster).map(({ name }) => name)
    if (!members.includes(machine)) return undefined

    const peers = members.filter((name) => name !== machine)
    const minAvailable = clusterFunction.minAvailable(members.length, cluster)
    if (peers.length < minAvailable) return { ...clusterFunction, down: [] }

    // Nothing is lost by stopping a machine that contributes nothing.
    const idleCheckIds = clusterFunction.getIdleCheckIds?.(cluster) ?? clusterFunction.checkIds
    if (listImpairedMachines(baseline, idleCheckIds).includes(machine)) return undefined

    // An impaired machine may be stopped before any other has recovered, so it cannot count on
    // their recovery.
    const impairedMachines = listImpairedMachines(baseline, clusterFunction.checkIds)
    const recoveredInTime = impairedMachines.includes(machine) ? [] : recoveredMachines
    const unhealthyPeers = peers.filter(
      (name) => impairedMachines.includes(name) && !recoveredInTime.includes(name),
    )

    const available = peers.length - unhealthyPeers.length
    return available < minAvailable ? { ...clusterFunction, down: unhealthyPeers } : undefined
  }

  return clusterFunctions.map(findLoss).filter((loss) => loss !== undefined)
}
