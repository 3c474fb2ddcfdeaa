import { fallBackTo } from '../base/trace.js'
import type { Machine } from './machine.js'

/**
 * Returns the boot ID, which changes with each boot, also in labs. Undefined if the machine does
 * not respond in time.
 */
export const readBootId = async (
  machine: Machine,
  timeoutMs: number,
): Promise<string | undefined> => {
  const result = await machine
    .exec(['cat', '/proc/sys/kernel/random/boot_id'], { timeoutMs })
    .catch(fallBackTo(undefined))
  return result?.stdout.trim() || undefined
}
