import { type Clock, realClock } from './clock.js'
import { discardError } from './trace.js'

export interface HopelessOptions {
  /** Returns the error with which the wait ends, if it cannot succeed any more. */
  findError: () => Promise<Error | undefined>
  signal?: AbortSignal | undefined
  clock?: Clock
}

/** Most waits are over by then, and cost nothing more. */
const firstPollMs = 6000
const minPauseMs = 3000
const maxPauseMs = 30_000

/** A search reads logs, so on a slow machine it competes with what the wait is for. */
const getPauseMs = (searchMs: number): number =>
  Math.min(maxPauseMs, Math.max(minPauseMs, 4 * searchMs))

/**
 * Runs `wait`, and meanwhile looks for evidence that it is in vain. Then it aborts the signal of
 * `wait`, and throws the error once that has stopped. A search that fails is repeated.
 */
export const unlessHopeless = async <T>(
  { findError, signal: callerSignal, clock = realClock }: HopelessOptions,
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> => {
  const controller = new AbortController()
  const signal = AbortSignal.any([controller.signal, ...(callerSignal ? [callerSignal] : [])])
  let finalError: Error | undefined

  const search = async (): Promise<void> => {
    await clock.sleep(firstPollMs, signal)
    while (!signal.aborted) {
      const startedMs = clock.nowMs()
      finalError = await findError().catch(discardError)
      if (finalError) controller.abort(finalError)
      else await clock.sleep(getPauseMs(clock.nowMs() - startedMs), signal)
    }
  }
  search().catch(discardError)

  try {
    return await wait(signal)
  } catch (error) {
    throw finalError ?? error
  } finally {
    controller.abort(new Error('waiting is over'))
  }
}
