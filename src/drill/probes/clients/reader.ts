import { monotonicMs } from '../../../base/clock.js'
import type { Client } from './clients.js'
import { Failure } from './connect.js'
import type { Request } from './http1.js'
import type { ClassHead } from './protocol.js'
import type { SampleBuffer } from './sample-buffer.js'

/**
 * A request cannot be open for longer than its deadline, so the rate limits them. This many more
 * are allowed after a stall of the client.
 */
const spareRequests = 4
/**
 * Retries may be open for the requests of this time. More of them would double the load of a
 * cluster that is already too slow.
 */
const retriesOfMs = 500

/** '' if the response was correct, otherwise stage and cause. */
export const readOnce = async (
  client: Client,
  request: Request,
  untilMs: number,
): Promise<string> => {
  try {
    const response = await client.call(request, untilMs)
    return response.status === 200 ? '' : `HTTP ${response.status}`
  } catch (error) {
    return error instanceof Failure ? error.why : `load client ${(error as Error).message}`
  }
}

/**
 * One class of requests. `fire` returns at once; the result is stored with the time at which the
 * request was due. `attempt` resolves with '' or the cause of a failure, at `untilMs` at the
 * latest. A retry that is not sent, because earlier ones still wait, counts as failed.
 */
export const reader = (
  head: Pick<ClassHead, 'key' | 'intervalMs'>,
  attempt: (untilMs: number) => Promise<string>,
  buffer: SampleBuffer,
  { totalMs, retry = false }: { totalMs: number; retry?: boolean },
): ((dueMs: number) => void) => {
  let [open, retries] = [0, 0]
  const dueWithin = (ms: number): number => ms / head.intervalMs + spareRequests

  const again = async (untilMs: number): Promise<boolean> => {
    if (retries >= dueWithin(retriesOfMs)) return false

    retries++
    const why = await attempt(untilMs)
    retries--
    return why === ''
  }

  const send = async (dueMs: number): Promise<void> => {
    open++
    const why = await attempt(dueMs + totalMs)
    open--

    const sample = { ...head, dueMs, endMs: monotonicMs(), why }
    buffer.add(
      why === '' || !retry
        ? sample
        : { ...sample, retry: (await again(sample.endMs + totalMs)) ? 1 : 0 },
    )
  }

  return (dueMs) => {
    if (open < dueWithin(totalMs)) return void send(dueMs)
    buffer.dropped++
    buffer.add({ ...head, dueMs, endMs: dueMs, why: 'not sent', noVerdict: true })
  }
}
