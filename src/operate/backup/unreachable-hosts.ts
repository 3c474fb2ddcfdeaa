import type { Clock } from '../../base/clock.js'
import { goneAfterMs, respondsEventually } from '../../machine/responds.js'
import { serving } from '../../plan/restore-phases.js'
import type { Target } from '../access/place.js'

/**
 * Workers and load balancers that do not respond. Nothing of the backup is stored there, so the
 * cluster can be restored without them.
 */
export const silentHosts = async (
  { cluster, fleet, provider }: Omit<Target, 'state'>,
  clock?: Clock,
): Promise<string[]> => {
  // Machines that quorate provisions are started again.
  if (provider.provisioner) return []

  const needed = serving(cluster)
  const asked = cluster.machines.map(async (machine) => {
    if (
      needed.includes(machine) ||
      (await respondsEventually(fleet.machine(machine.name), goneAfterMs, clock))
    ) {
      return []
    }

    return [machine.name]
  })

  return (await Promise.all(asked)).flat()
}
