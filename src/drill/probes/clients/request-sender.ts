import { monotonicMs } from '../../../base/clock.js'
import type { ProbeClient } from './clients.js'
import { RequestFailure } from './connect.js'
import type { ProbeRequest } from './http1.js'
import type { RequestClass } from './protocol.js'
import type { SampleBuffer } from './sample-buffer.js'

/**
 * Normally, at most timeout / interval requests are in flight. This many more are allowed, for the
 * burst after the client has stalled.
 */
const spareRequests = 4
/**
 * At most as many retries are in flight as requests are due in this time. More of them would double
 * the load of a cluster that is already too slow.
 */
const retryWindowMs = 500

/** Resolves with '' for status 200, otherwise with the stage and cause of the failure. */
export const readOnce = async (
  client: ProbeClient,
  request: ProbeRequest,
  untilMs: number,
): Promise<string> => {
  try {
    const response = await client.call(request, untilMs)
    return response.status === 200 ? '' : `HTTP ${response.status}`
  } catch (error) {
    return error instanceof RequestFailure ? error.why : `load client ${(error as Error).message}`
  }
}

/**
 * Creates the function that sends one request of a class. It returns at once; the result is stored
 * with the time at which the request was due. `attempt` resolves with '' or the cause of a failure,
 * at `untilMs` at the latest. A retry that is not sent, because earlier ones still wait, counts as
 * failed.
 */
export const createRequestSender = (
  requestClass: Pick<RequestClass, 'key' | 'intervalMs'>,
  attempt: (untilMs: number) => Promise<string>,
  buffer: SampleBuffer,
  { totalMs, retry = false }: { totalMs: number; retry?: boolean },
): ((dueMs: number) => void) => {
  let requestsInFlight = 0
  let retriesInFlight = 0
  const getInFlightLimit = (ms: number): number => ms / requestClass.intervalMs + spareRequests

  const retryOnce = async (untilMs: number): Promise<boolean> => {
    if (retriesInFlight >= getInFlightLimit(retryWindowMs)) return false

    retriesInFlight++
    const failure = await attempt(untilMs)
    retriesInFlight--
    return failure === ''
  }

  const send = async (dueMs: number): Promise<void> => {
    requestsInFlight++
    const failure = await attempt(dueMs + totalMs)
    requestsInFlight--

    const sample = { ...requestClass, dueMs, endMs: monotonicMs(), why: failure }
    if (failure === '' || !retry) {
      buffer.add(sample)
      return
    }

    const isRetryOk = await retryOnce(sample.endMs + totalMs)
    buffer.add({ ...sample, retry: isRetryOk ? 1 : 0 })
  }

  return (dueMs) => {
    if (requestsInFlight < getInFlightLimit(totalMs)) return void send(dueMs)

    buffer.dropped++
    buffer.add({ ...requestClass, dueMs, endMs: dueMs, why: 'not sent', noVerdict: true })
  }
}
