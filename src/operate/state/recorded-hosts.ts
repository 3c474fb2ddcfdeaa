import type { Resolve } from '../../base/resolve.js'
import { type FindHost, findInDns } from '../../config/host-addresses.js'
import { begunMachines, readApplied, readIntended } from './applied.js'
import { type Place, stateOf } from './state.js'

/**
 * Finds a host by name in the records of its cluster, and only a new one in DNS. With another
 * address, quorate would take the machine for another host, and remove the one that serves. A
 * command for existing hosts ignores the records of a lab with the same name.
 */
export const findRecordedHost =
  (only?: Place, resolve?: Resolve): FindHost =>
  async (cluster, host) => {
    for (const place of only ? [only] : (['hosts', 'lab'] as const)) {
      const state = stateOf(cluster, place)
      const [applied, intended] = await Promise.all([readApplied(state), readIntended(state)])
      const machines = [...(applied?.cluster.machines ?? []), ...begunMachines(intended)]
      const known = machines.find(({ hostName }) => hostName?.toLowerCase() === host.toLowerCase())
      if (known) return { address: known.address }
      if (machines.length > 0) break
    }

    return findInDns(host, resolve)
  }
