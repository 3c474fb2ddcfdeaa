import { installedPrograms } from '../../../bundle/pins.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { packageScript } from '../../../machine/package-script.js'
import { guestFile } from '../../../package.js'
import { filesOfManagers } from '../../../steps/packaged-programs.js'
import { entryUnits } from '../../../steps/units.js'
import { managers } from '../../../virtual-ip/managers.js'

/**
 * Deletes all parts of the cluster with one of these CAs. An earlier file of the cluster may have
 * had another manager.
 */
export const removalScript = (cas: readonly string[]): string =>
  guestScript(
    'leave/remove-cluster.sh',
    {
      authority: cas.join(' ') || 'none',
      programs: installedPrograms().join(' '),
      balancer_units: entryUnits.join(' '),
      managers: managers.map(({ packages }) => guestFile(packages.leave)).join('\n'),
      written: filesOfManagers.join(' '),
    },
    'leave/containers.sh',
    'leave/plugins.sh',
  )

/**
 * Removes all parts of a cluster from a host, and restores the previous state. `authorities`
 * identifies the cluster.
 */
export const removeCluster = async (machine: Machine, cas: readonly string[]): Promise<void> => {
  await machine.sh(removalScript(cas), { timeoutMs: 600_000 })
  await machine.sh(packageScript('leave/restore-host.sh'), { timeoutMs: 600_000 })
}

/**
 * Number of Docker's containers that `removeCluster` has to restart, because the containerd of the
 * host's owner cannot take them over.
 */
export const containersToRestart = async (machine: Machine): Promise<number> => {
  const { stdout } = await machine.sh(
    `${guestScript('leave/containers.sh')}\ncontainers_to_restart | wc -l`,
    { timeoutMs: 20_000 },
  )

  return Number(stdout)
}
