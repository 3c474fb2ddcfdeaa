import { findPackageUpdate, updateBalancerPackages } from '../../../steps/balancer-packages.js'
import { describeVersionUpdates } from '../../../steps/newer-version.js'
import { listBalancerUnits } from '../../../steps/units.js'
import type { FindUpdate } from './component-update.js'

/** Finds newer distribution packages of haproxy or nginx, and of the virtual IP manager. */
export const findBalancerUpdate: FindUpdate = async ({ cluster, ctx }) => {
  const machines = cluster.machines
    .filter((machine) => listBalancerUnits(cluster, machine).length > 0)
    .map(({ name }) => name)
  const packageUpdates = await Promise.all(
    machines.map((machine) => findPackageUpdate(ctx, machine, true)),
  )

  const staleMachines = machines.filter((_, i) => packageUpdates[i]?.stale)
  if (staleMachines.length > 0) {
    const text = `not all package lists could be read on ${staleMachines.join(', ')}, so newer versions may be missing. To see why, run there: apt-get update, or dnf makecache`
    ctx.emit({ type: 'note', level: 'warning', text })
  }

  const updates = packageUpdates.map(({ packages, unfinished }, i) => ({
    machine: machines[i] ?? '',
    versions: packages,
    reason: describeVersionUpdates(packages, unfinished),
  }))

  return { machines: updates.filter(({ reason }) => reason !== ''), work: updateBalancerPackages }
}
