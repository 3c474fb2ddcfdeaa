import { type Cluster, isSameMachine, type MachineSpec } from '../../model/cluster.js'
import { withUniqueHostNames } from '../../model/host-names.js'
import { withCurrentAccess } from '../access/cluster-target.js'
import { listUnfinishedMachines } from '../state/applied.js'
import type { ChangeRecord } from '../state/change-record.js'

export const isMachineInCluster = (cluster: Cluster, machine: MachineSpec): boolean =>
  cluster.machines.some((other) => isSameMachine(other, machine))

/**
 * Finds the hosts that the records list, but that are missing from the cluster file or have another
 * address there. One machine can have several previous hosts.
 */
export const findPreviousHosts = (
  cluster: Cluster,
  applied: ChangeRecord | undefined,
  intended: ChangeRecord | undefined,
): MachineSpec[] => {
  const recordedCluster = (applied ?? intended)?.cluster
  if (!recordedCluster) return []

  const pendingHosts = listUnfinishedMachines(intended)
  // Only a restore renames hosts. Even if it was interrupted, they no longer count under their old
  // names.
  const isRenamed = ({ name, address }: MachineSpec): boolean =>
    pendingHosts.some((host) => host.address === address && host.name !== name)

  const hosts = [
    ...recordedCluster.machines.filter((host) => !isRenamed(host)),
    ...pendingHosts.filter((host) => !isMachineInCluster(recordedCluster, host)),
  ]

  const { machines } = withCurrentAccess(cluster, { ...recordedCluster, machines: hosts })
  return withUniqueHostNames(machines.filter((host) => !isMachineInCluster(cluster, host)))
}
