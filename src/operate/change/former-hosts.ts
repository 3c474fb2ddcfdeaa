import { type Cluster, type MachineSpec, sameMachine } from '../../model/cluster.js'
import { distinctHosts } from '../../model/host-names.js'
import { reachedAs } from '../access/place.js'
import { begunMachines } from '../state/applied.js'
import type { Applied } from '../state/change-record.js'

export const isIn = (cluster: Cluster, machine: MachineSpec): boolean =>
  cluster.machines.some((other) => sameMachine(other, machine))

/**
 * Finds the hosts that the records list, but that are missing from the cluster file or have another
 * address there. One machine can have several previous hosts.
 */
export const previousHosts = (
  cluster: Cluster,
  applied: Applied | undefined,
  intended: Applied | undefined,
): MachineSpec[] => {
  const recordedCluster = (applied ?? intended)?.cluster
  if (!recordedCluster) return []

  const pendingHosts = begunMachines(intended)
  // Only a restore renames hosts. Even if it was interrupted, they no longer count under their old
  // names.
  const isRenamed = ({ name, address }: MachineSpec): boolean =>
    pendingHosts.some((host) => host.address === address && host.name !== name)

  const hosts = [
    ...recordedCluster.machines.filter((host) => !isRenamed(host)),
    ...pendingHosts.filter((host) => !isIn(recordedCluster, host)),
  ]

  const { machines } = reachedAs(cluster, { ...recordedCluster, machines: hosts })
  return distinctHosts(machines.filter((host) => !isIn(cluster, host)))
}
