import type { Clock } from '../../base/clock.js'
import { goneAfterMs, respondsEventually } from '../../machine/responds.js'
import { listApiAndEtcdMachines } from '../../plan/restore-phases.js'
import type { Target } from '../access/cluster-target.js'

/**
 * Finds the workers and load balancers that do not respond. They store no data from the backup, so
 * the cluster can be restored without them.
 */
export const findUnreachableOptionalHosts = async (
  { cluster, fleet, provider }: Omit<Target, 'state'>,
  clock?: Clock,
): Promise<string[]> => {
  // A provider that creates machines (the lab) starts them again, so none has to be skipped.
  if (provider.provisioner) return []

  const requiredMachines = listApiAndEtcdMachines(cluster)
  const skippableNames = cluster.machines
    .filter((machine) => !requiredMachines.includes(machine))
    .map(({ name }) => name)

  const isReachable = await Promise.all(
    skippableNames.map((name) => respondsEventually(fleet.machine(name), goneAfterMs, clock)),
  )
  return skippableNames.filter((_, i) => !isReachable[i])
}
