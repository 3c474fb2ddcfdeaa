import { listInstalledBinaryPaths } from '../../../bundle/pins.js'
import { volumesDirectory } from '../../../features/addons/render/local-storage.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { retryAfterPackageLock } from '../../../machine/package-lock.js'
import { packageScript } from '../../../machine/package-script.js'
import { guestFile } from '../../../package.js'
import { vipManagerFilePaths } from '../../../steps/packaged-binaries.js'
import { allBalancerUnits } from '../../../steps/units.js'
import { managers } from '../../../virtual-ip/managers.js'

/**
 * Renders the script that deletes the cluster with one of these CAs from a host. It covers every
 * virtual IP manager, because an earlier cluster file may have chosen another.
 */
export const renderClusterRemovalScript = (caDigests: readonly string[]): string =>
  guestScript(
    'leave/remove-cluster.sh',
    {
      authority: caDigests.join(' ') || 'none',
      programs: listInstalledBinaryPaths().join(' '),
      balancer_units: allBalancerUnits.join(' '),
      managers: managers.map(({ packages }) => guestFile(packages.leave)).join('\n'),
      written: vipManagerFilePaths.join(' '),
    },
    'leave/containers.sh',
    'leave/plugins.sh',
  )

/** Removes the cluster with one of these CAs from a host, and restores the host's earlier state. */
export const removeCluster = async (
  machine: Machine,
  caDigests: readonly string[],
  signal?: AbortSignal,
): Promise<void> => {
  await machine.sh(renderClusterRemovalScript(caDigests), { timeoutMs: 600_000 })

  const script = packageScript('leave/restore-host.sh')
  await retryAfterPackageLock(machine, () => machine.sh(script, { timeoutMs: 600_000 }), { signal })
}

/**
 * Counts the Docker containers that `removeCluster` has to restart, because the host's original
 * containerd cannot take them over.
 */
export const countContainersToRestart = async (machine: Machine): Promise<number> => {
  const { stdout } = await machine.sh(
    `${guestScript('leave/containers.sh')}\ncontainers_to_restart | wc -l`,
    { timeoutMs: 20_000 },
  )

  return Number(stdout)
}

/** Lists the directories of the built-in StorageClass's volumes. `removeCluster` keeps them. */
export const listLocalVolumes = async (machine: Machine): Promise<string[]> => {
  const { stdout } = await machine.sh(
    `[ ! -d ${volumesDirectory} ] || find -H ${volumesDirectory} -mindepth 1 -maxdepth 1 -name 'pvc-*'`,
    { timeoutMs: 20_000 },
  )

  return stdout.split('\n').filter(Boolean).sort()
}
