import { readFile } from 'node:fs/promises'
import { fallBackTo } from '../base/trace.js'
import type { MachineSpec } from '../model/cluster.js'
import { problemError } from '../model/problem.js'

/**
 * Resident memory of a machine by its roles, in MiB: measured some minutes after `up`, plus 10 %.
 */
const mibOf = ({ roles }: MachineSpec): number =>
  roles.includes('control-plane')
    ? 660
    : roles.includes('worker')
      ? 150
      : roles.includes('etcd')
        ? 120
        : 20

/**
 * Throws memory-too-small if these machines need more memory than this computer has free. Otherwise
 * the kernel would end processes of the lab or of the user. Swap does not count, because etcd in
 * swap loses its elections.
 */
export const requireMemory = async (
  machines: readonly MachineSpec[],
  meminfo = '/proc/meminfo',
): Promise<void> => {
  const needed = machines.reduce((sum, machine) => sum + mibOf(machine), 0)
  const text = await readFile(meminfo, 'utf8').catch(fallBackTo(''))
  const available = Math.floor(Number(/^MemAvailable: +(\d+) kB$/m.exec(text)?.[1]) / 1024)
  if (available < needed) {
    throw problemError('memory-too-small', { needed, available, machines: machines.length })
  }
}
