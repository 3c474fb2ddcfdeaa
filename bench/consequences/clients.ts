import { once } from 'node:events'
import { get } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { createSecureContext } from 'node:tls'

const everyMs = 400
/**
 * A request that takes longer counts as failed. One retry after a connect timeout of a second does
 * not.
 */
const timeoutMs = 2500

/** A context for each request would take most of the CPU time. */
const tls = { secureContext: createSecureContext() }

const open = (host: string, path: string, limitMs: number) =>
  get({
    host,
    port: 8443,
    path,
    agent: false,
    rejectUnauthorized: false,
    ...tls,
    signal: AbortSignal.timeout(limitMs),
  })

/** Whether a request on a new connection succeeds in time. */
export const requestSucceeds = (host: string, limitMs = timeoutMs): Promise<boolean> =>
  new Promise((resolve) => {
    open(host, '/api', limitMs)
      .on('response', (response) => resolve(response.resume().statusCode === 200))
      .on('error', () => resolve(false))
  })

const probe = async (
  host: string,
  forMs: number,
  limitMs: number,
): Promise<{ atMs: number; tookMs: number; ok: boolean }[]> => {
  const start = performance.now()
  const probes = []
  for (let atMs = 0; atMs < forMs; atMs = performance.now() - start) {
    probes.push(
      requestSucceeds(host, limitMs).then((ok) => ({
        atMs,
        ok,
        tookMs: performance.now() - start - atMs,
      })),
    )

    await sleep(everyMs)
  }

  return Promise.all(probes)
}

/** The time until the last new connection that fails. */
export const measureOutageMs = async (host: string, forMs: number): Promise<number> => {
  const lastMs = (await probe(host, forMs, timeoutMs)).findLast(({ ok }) => !ok)?.atMs ?? 0
  return lastMs > forMs - 2000 ? Number.POSITIVE_INFINITY : lastMs
}

/** The longest wait of the connections that are opened in the next two seconds. */
export const measureLongestWaitMs = async (host: string, limitMs: number): Promise<number> =>
  Math.max(...(await probe(host, 2000, limitMs)).map(({ tookMs }) => tookMs))

/** Opens a watch that sends no pings. `closedMs` is the time until the proxy closes it. */
export const watch = async (
  host: string,
  forMs: number,
): Promise<{ closedMs: Promise<number> }> => {
  const request = open(host, '/watch', forMs + 5000)
  const [response] = await once(request, 'response')
  const start = performance.now()

  const closedMs = new Promise<number>((resolve) => {
    const onClosed = (): void =>
      resolve(
        performance.now() - start > forMs ? Number.POSITIVE_INFINITY : performance.now() - start,
      )

    request.on('error', onClosed)
    response.resume().on('error', onClosed)
  })

  return { closedMs }
}
