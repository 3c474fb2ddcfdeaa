import { setMaxListeners } from 'node:events'

/**
 * Like `AbortSignal.any`, for a signal that many calls listen to at once. Node would otherwise warn
 * about a leak from the eleventh listener on, whatever limit the source signals have.
 */
export const createSharedSignal = (sources: AbortSignal[]): AbortSignal => {
  const signal = AbortSignal.any(sources)
  setMaxListeners(0, signal)
  return signal
}
