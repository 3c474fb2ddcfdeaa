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
  // Machines that quorate provisions are started again.
  if (provider.provisioner) return []

  const requiredMachines = listApiAndEtcdMachines(cluster)
  const optionalNames = cluster.machines
    .filter((machine) => !requiredMachines.includes(machine))
    .map(({ name }) => name)

  const isReachable = await Promise.all(
    optionalNames.map((name) => respondsEventually(fleet.machine(name), goneAfterMs, clock)),
  )
  return optionalNames.filter((_, i) => !isReachable[i])
}
