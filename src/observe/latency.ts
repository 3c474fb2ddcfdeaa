// The response time of an API server, without the time that its response waits for this process.

import { afresh } from '../base/afresh.js'
import { setIdleTimeout } from '../base/idle-time.js'
import { fallBackTo } from '../base/trace.js'
import type { CallOptions, Timing } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'

/** Any client computes about this long for a handshake and a request. */
const ordinaryBusyMs = 20
const maxRepeats = 2
/** Work comes in bursts, so a process that has been idle for this long tends to stay idle. */
const quietMs = 10

const isDistorted = ({ ms, busyMs }: Timing): boolean => busyMs > Math.max(ordinaryBusyMs, ms / 4)

/** Undefined if the server is not ready, or takes longer than `limitMs`. */
const timeReadyz = async (
  client: KubernetesClient,
  options: CallOptions & { fresh: boolean },
  limitMs: number,
): Promise<Timing | undefined> => {
  // A deadline would close the connection, although the server has missed none.
  const controller = new AbortController()
  const signal = AbortSignal.any([controller.signal, ...(options.signal ? [options.signal] : [])])
  const cancelTimer = setIdleTimeout(() => controller.abort(new Error('not faster')), limitMs)

  const readiness = await afresh(() => client.readyz({ ...options, signal })).catch(
    fallBackTo(undefined),
  )
  cancelTimer()
  options.signal?.throwIfAborted()

  return readiness?.ready ? readiness : undefined
}

/**
 * Returns the duration of `first`, a successful request for /readyz, unless this process was busy
 * for much of it. Then the request is timed again, and the shortest time counts. Nothing is
 * subtracted, so the result is never less than the server took. Throws only the signal's reason.
 */
export const measureLatencyMs = async (
  client: KubernetesClient,
  first: Timing,
  options: CallOptions & { fresh: boolean },
): Promise<number> => {
  let shortestMs = first.ms
  let latest: Timing | undefined = first

  for (let repeat = 0; repeat < maxRepeats && latest && isDistorted(latest); repeat++) {
    await new Promise<void>((resolve) => setIdleTimeout(resolve, quietMs))
    latest = await timeReadyz(client, options, shortestMs)
    shortestMs = Math.min(shortestMs, latest?.ms ?? shortestMs)
  }

  return shortestMs
}
