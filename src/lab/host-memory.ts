import { readFile } from 'node:fs/promises'
import { fallBackTo } from '../base/trace.js'
import type { MachineSpec } from '../model/cluster.js'
import { problemError } from '../model/problem.js'

/**
 * Resident memory of a machine by its roles, in MiB: measured some minutes after `up`, plus 10 %.
 */
const estimateMemoryMiB = ({ roles }: MachineSpec): number => {
  if (roles.includes('control-plane')) return 660
  if (roles.includes('worker')) return 150
  if (roles.includes('etcd')) return 120
  return 20
}

/**
 * Throws memory-too-small if these machines need more memory than this computer has free. Otherwise
 * the kernel would kill processes of the lab or of the user. Swap does not count, because etcd in
 * swap loses its elections.
 */
export const requireMemory = async (
  machines: readonly MachineSpec[],
  meminfo = '/proc/meminfo',
): Promise<void> => {
  const neededMiB = machines.reduce((sum, machine) => sum + estimateMemoryMiB(machine), 0)
  const text = await readFile(meminfo, 'utf8').catch(fallBackTo(''))
  const availableMiB = Math.floor(Number(/^MemAvailable: +(\d+) kB$/m.exec(text)?.[1]) / 1024)
  if (availableMiB < neededMiB) {
    throw problemError('memory-too-small', {
      needed: neededMiB,
      available: availableMiB,
      machines: machines.length,
    })
  }
}
