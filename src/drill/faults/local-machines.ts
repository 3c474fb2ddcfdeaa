import { readFile } from 'node:fs/promises'
import { hostname, networkInterfaces } from 'node:os'
import { fallBackTo } from '../../base/trace.js'
import { readBootId } from '../../machine/boot-id.js'
import { hasLogin } from '../../model/condition.js'
import { toShortHostName } from '../../model/host-names.js'
import type { ClusterAccess } from './scope.js'

export interface MachineIdentity {
  name: string
  address: string
  bootId?: string | undefined
}

/**
 * The machines that may be this computer. A container has its own name and addresses, but shares
 * the boot ID of its host.
 */
export const findLocalMachines = async (
  machines: readonly MachineIdentity[],
): Promise<string[]> => {
  const bootIdText = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(fallBackTo(''))
  const addresses = Object.values(networkInterfaces()).flatMap((entries = []) =>
    entries.map(({ address }) => address),
  )

  const isLocal = ({ name, address, bootId }: MachineIdentity): boolean => {
    if (bootId && bootId === bootIdText.trim()) return true
    return addresses.includes(address) || toShortHostName(name) === toShortHostName(hostname())
  }

  return machines.filter(isLocal).map(({ name }) => name)
}

/** Like `findLocalMachines`, with the boot IDs read over SSH. */
export const findLocalHosts = async ({ cluster, fleet }: ClusterAccess): Promise<string[]> => {
  const identities = cluster.machines.map(async ({ name, address }) => {
    const bootId = hasLogin(cluster, name)
      ? await readBootId(fleet.machine(name), 10_000)
      : undefined
    return { name, address, bootId }
  })

  return findLocalMachines(await Promise.all(identities))
}
