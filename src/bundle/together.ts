import { setMaxListeners } from 'node:events'

/**
 * Runs several promises in parallel. If one fails, aborts the others and waits for their end, then
 * throws the first error. So nothing continues in the background.
 */
export const together = async <T extends readonly Promise<unknown>[]>(
  outer: AbortSignal | undefined,
  begin: (signal: AbortSignal) => T,
): Promise<{ -readonly [N in keyof T]: Awaited<T[N]> }> => {
  const stop = new AbortController()
  const signal = outer ? AbortSignal.any([outer, stop.signal]) : stop.signal

  // Each promise may listen, so Node's warning about a listener leak does not apply.
  setMaxListeners(0, signal)
  const all = begin(signal)
  try {
    return await Promise.all(all)
  } catch (error) {
    stop.abort(error)
    await Promise.allSettled(all)
    throw error
  }
}
