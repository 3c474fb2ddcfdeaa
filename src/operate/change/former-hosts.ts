import { type Cluster, type MachineSpec, sameMachine } from '../../model/cluster.js'
import { distinctHosts } from '../../model/host-names.js'
import { reachedAs } from '../access/place.js'
import { begunMachines } from '../state/applied.js'
import type { Applied } from '../state/change-record.js'

export const isIn = (cluster: Cluster, machine: MachineSpec): boolean =>
  cluster.machines.some((other) => sameMachine(other, machine))

/**
 * Hosts that are in the cluster by its records, but not in the file, or have another address there.
 * Several can be hosts of one machine.
 */
export const previousHosts = (
  cluster: Cluster,
  applied: Applied | undefined,
  intended: Applied | undefined,
): MachineSpec[] => {
  const before = (applied ?? intended)?.cluster
  if (!before) return []

  const begun = begunMachines(intended)
  // Only a restore gives hosts other names. If it was interrupted, they are not the previous
  // machines any more.
  const isRenamed = ({ name, address }: MachineSpec): boolean =>
    begun.some((host) => host.address === address && host.name !== name)

  const hosts = [
    ...before.machines.filter((host) => !isRenamed(host)),
    ...begun.filter((host) => !isIn(before, host)),
  ]

  return distinctHosts(
    reachedAs(cluster, { ...before, machines: hosts }).machines.filter(
      (host) => !isIn(cluster, host),
    ),
  )
}
