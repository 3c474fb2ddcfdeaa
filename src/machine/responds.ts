import type { Clock } from '../base/clock.js'
import { until } from '../base/until.js'
import type { Machine } from './machine.js'
import { isUnreachableError } from './ssh-errors.js'

/**
 * How long a host must be unreachable to count as dead. It is long because a busy host can miss
 * some requests. If it were mistaken for dead, its pods would be deleted while they run, and its
 * components would not be removed.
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
    {
      waitsFor: `${machine.name} to respond over SSH`,
      everyMs: 1000,
      withinMs,
      clock,
      isTransient: isUnreachableError,
    },
    async () => {
      await machine.exec(['true'], { timeoutMs: 5000 })
      return true
    },
    () => false,
  )
