import { withLogins } from '../../model/condition.js'
import type { Target } from './cluster-target.js'

/**
 * Opens the SSH connections to all hosts in advance. A login can take seconds, for example through
 * a jump host, and must not be mistaken for a slow machine. Never throws.
 */
export const logIn = async (
  { cluster, fleet }: Pick<Target, 'cluster' | 'fleet'>,
  signal: AbortSignal | undefined,
  timeoutMs = 8000,
): Promise<void> => {
  if (fleet.isLab) return

  const options = { timeoutMs, ...(signal ? { signal } : {}) }
  await Promise.allSettled(
    withLogins(cluster).machines.map(async ({ name }) =>
      fleet.machine(name).exec(['true'], options),
    ),
  )
}
