import { type Clock, realClock } from './clock.js'
import { discardError } from './trace.js'

export interface RetryOptions {
  /** Pause between two attempts. */
  everyMs: number
  /** No attempt starts later than this. The first one always starts. */
  withinMs: number
  signal?: AbortSignal | undefined
  /** Returns true for transient errors, which are retried. By default, every error is thrown. */
  isTransient?: (error: unknown) => boolean
  clock?: Clock | undefined
}

/**
 * Polls `attempt` until it returns something other than undefined. After `withinMs`, calls
 * `onTimeout` with the last transient error, if any; it returns the result or throws. Throws the
 * signal's reason as soon as it aborts.
 */
export const until = async <T>(
  { everyMs, withinMs, signal, isTransient = () => false, clock = realClock }: RetryOptions,
  attempt: () => Promise<T | undefined>,
  onTimeout: (lastError: unknown) => T,
): Promise<T> => {
  const deadlineMs = clock.nowMs() + withinMs
  let lastError: unknown

  for (;;) {
    signal?.throwIfAborted()

    try {
      const value = await attempt()
      if (value !== undefined) return value
    } catch (error) {
      signal?.throwIfAborted()
      if (!isTransient(error)) throw error
      discardError(error)
      lastError = error
    }

    if (clock.nowMs() + everyMs > deadlineMs) return onTimeout(lastError)

    await clock.sleep(everyMs, signal)
  }
}
