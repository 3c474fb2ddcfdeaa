import type { Clock } from '../base/clock.js'
import { until } from '../base/until.js'
import type { Machine } from './machine.js'
import { isUnreachableError } from './ssh-errors.js'

/**
 * How long a host must be unreachable to count as gone. A busy host can miss some requests. If it
 * is treated as gone, its pods are deleted while they run, and its components are not removed.
 */
export const goneAfterMs = 20_000

/**
 * Whether a machine runs a command before a deadline. Retries while there is no response, because a
 * busy machine can miss some requests. Throws other errors: a machine that refuses the login may
 * still serve traffic.
 */
export const respondsEventually = (
  machine: Machine,
  withinMs: number,
  clock?: Clock,
): Promise<boolean> =>
  until(
    { everyMs: 1000, withinMs, clock, isTransient: isUnreachableError },
    async () => {
      await machine.exec(['true'], { timeoutMs: 5000 })
      return true
    },
    () => false,
  )
