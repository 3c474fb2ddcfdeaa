import { type Clock, realClock } from './clock.js'
import { discardError } from './trace.js'

export interface RetryOptions {
  /** Pause between two attempts. */
  everyMs: number
  /** No attempt starts later than this. The first one always starts. */
  withinMs: number
  signal?: AbortSignal | undefined
  /**
   * Returns true for errors that mean "not yet". By default there are none: an error ends the wait.
   */
  passing?: (error: unknown) => boolean
  clock?: Clock | undefined
}

/**
 * Calls `attempt` until it returns something other than undefined. After `withinMs`, calls `late`
 * with the last passing error, if there was one; `late` returns the result or throws. Throws the
 * reason of the signal as soon as it aborts.
 */
export const until = async <T>(
  { everyMs, withinMs, signal, passing = () => false, clock = realClock }: RetryOptions,
  attempt: () => Promise<T | undefined>,
  late: (last: unknown) => T,
): Promise<T> => {
  const endMs = clock.nowMs() + withinMs
  let last: unknown
  for (;;) {
    signal?.throwIfAborted()
    try {
      const value = await attempt()
      if (value !== undefined) return value
    } catch (error) {
      signal?.throwIfAborted()
      if (!passing(error)) throw error
      discardError(error)
      last = error
    }

    if (clock.nowMs() + everyMs > endMs) return late(last)

    await clock.sleep(everyMs, signal)
  }
}
