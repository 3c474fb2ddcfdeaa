import type { Resolve } from '../../base/resolve.js'
import { type FindHost, findInDns } from '../../config/host-addresses.js'
import { listUnfinishedMachines, readApplied, readIntended } from './applied.js'
import { getStateDir, type ProviderName } from './state.js'

/**
 * Resolves a host name from the cluster's records, and uses DNS only for a new host. If DNS
 * returned a different address, quorate would mistake the machine for a new host, and remove the
 * one that serves. With `onlyProvider`, a command for existing hosts ignores the records of a lab
 * with the same name.
 */
export const findRecordedHost =
  (onlyProvider?: ProviderName, resolve?: Resolve): FindHost =>
  async (cluster, host) => {
    const providerNames: ProviderName[] = onlyProvider ? [onlyProvider] : ['hosts', 'lab']

    for (const providerName of providerNames) {
      const state = getStateDir(cluster, providerName)
      const [applied, intended] = await Promise.all([readApplied(state), readIntended(state)])
      const machines = [...(applied?.cluster.machines ?? []), ...listUnfinishedMachines(intended)]

      const machine = machines.find(
        ({ hostName }) => hostName?.toLowerCase() === host.toLowerCase(),
      )
      if (machine) return { address: machine.address }
      if (machines.length > 0) break
    }

    return findInDns(host, resolve)
  }
