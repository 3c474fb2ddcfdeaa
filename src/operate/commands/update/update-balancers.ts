import { findPackageUpdate, updateBalancerPackages } from '../../../steps/balancer-packages.js'
import { updateText } from '../../../steps/newer-version.js'
import { entryUnitsOf } from '../../../steps/units.js'
import type { FindUpdate } from './component-update.js'

/** Newer Debian packages of haproxy or nginx, and of the manager of the virtual IP. */
export const findBalancerUpdate: FindUpdate = async ({ cluster, ctx }) => {
  const machines = cluster.machines
    .filter((machine) => entryUnitsOf(cluster, machine).length > 0)
    .map(({ name }) => name)
  const found = await Promise.all(machines.map((machine) => findPackageUpdate(ctx, machine, true)))
  const stale = machines.filter((_, i) => found[i]?.stale)
  if (stale.length > 0) {
    const text = `not all package lists could be read on ${stale.join(', ')}, so newer versions may be missing. To see why, run there: apt-get update, or dnf makecache`
    ctx.emit({ type: 'note', level: 'warning', text })
  }

  return {
    machines: found
      .map((one, i) => ({
        machine: machines[i] ?? '',
        versions: one.packages,
        reason: updateText(one.packages, one.unfinished),
      }))
      .filter(({ reason }) => reason !== ''),
    work: updateBalancerPackages,
  }
}
