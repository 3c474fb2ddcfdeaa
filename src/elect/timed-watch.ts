import { discardError } from '../base/trace.js'

/**
 * Runs `watch` with a signal that aborts after `timeoutMs`. The timeout is not an error: the caller
 * just checks again. Rejects if `watch` fails otherwise, or if `parentSignal` aborts.
 */
export const runTimedWatch = async (
  timeoutMs: number,
  parentSignal: AbortSignal,
  watch: (signal: AbortSignal) => Promise<void>,
): Promise<void> => {
  parentSignal.throwIfAborted()
  const controller = new AbortController()
  let hasTimedOut = false
  const timer = setTimeout(() => {
    hasTimedOut = true
    controller.abort()
  }, timeoutMs)

  const onAbort = () => controller.abort(parentSignal.reason)
  parentSignal.addEventListener('abort', onAbort, { once: true })
  try {
    await watch(controller.signal)
  } catch (error) {
    if (!hasTimedOut || parentSignal.aborted) throw error
    discardError(error)
  } finally {
    clearTimeout(timer)
    parentSignal.removeEventListener('abort', onAbort)
  }
}
