import { discardError } from '../base/trace.js'

/**
 * Runs `work` with a signal that aborts after `limitMs`. That is not an error: the caller then
 * checks again. Rejects with other errors of `work`, and with the reason of `outer` if that aborts.
 */
export const watching = async (
  limitMs: number,
  outer: AbortSignal,
  work: (until: AbortSignal) => Promise<void>,
): Promise<void> => {
  outer.throwIfAborted()
  const both = new AbortController()
  let inTime = true
  const timer = setTimeout(() => {
    inTime = false
    both.abort()
  }, limitMs)

  const onAbort = () => both.abort(outer.reason)
  outer.addEventListener('abort', onAbort, { once: true })
  try {
    await work(both.signal)
  } catch (error) {
    if (inTime || outer.aborted) throw error
    discardError(error)
  } finally {
    clearTimeout(timer)
    outer.removeEventListener('abort', onAbort)
  }
}
