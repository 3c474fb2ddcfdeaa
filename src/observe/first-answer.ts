import { setMaxListeners } from 'node:events'
import { discardError, fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'

/** If a server has not answered within this time, it is asked whether it is ready. */
const timeoutMs = 150
/**
 * Deadline of that question, and the pause between two. A server that was ready once is busy and
 * gets more time.
 */
const firstReadyMs = 250
const laterReadyMs = 1000

const isReady = async (
  client: KubernetesClient,
  deadlineMs: number,
  signal: AbortSignal,
): Promise<boolean> => {
  try {
    return (await client.readyz({ deadlineMs, connectMs: deadlineMs, signal })).ready
  } catch (error) {
    discardError(error)
    return false
  }
}

/**
 * Returns the first response of several servers. They are queried in sequence: the next one as soon
 * as the previous one has failed, or is late and not ready. So a dead or frozen server costs little
 * time, and a healthy cluster gets a single request, even for a long list. The server that
 * responded is the first one next time. `nextAfterMs` 0 queries all at once. Throws the last error
 * if none responds.
 */
export class FirstResponse {
  #preferred = 0
  /**
   * `linkMs`: what the network adds to a request on a new connection. A distant server must not
   * count as late.
   */
  constructor(
    private readonly servers: readonly KubernetesClient[],
    private readonly linkMs: () => number = () => 0,
  ) {}

  ask<T>(
    question: (client: KubernetesClient, signal: AbortSignal) => Promise<T>,
    signal?: AbortSignal,
    nextAfterMs = timeoutMs,
  ): Promise<T> {
    const count = this.servers.length
    const stop = new AbortController()
    setMaxListeners(0, stop.signal)

    return new Promise<T>((resolve, reject) => {
      let started = 0
      let failed = 0
      let timer: NodeJS.Timeout | undefined

      const finish = () => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', onAbort)
        stop.abort(new Error('another server has answered'))
      }

      const onAbort = () => {
        finish()
        reject(signal?.reason)
      }

      const next = () => {
        clearTimeout(timer)
        if (started >= count || stop.signal.aborted) return

        const index = (this.#preferred + started++) % count
        const client = this.servers[index]
        if (!client) return

        const turn = started
        const isCurrent = (): boolean => started === turn && !stop.signal.aborted

        const nextUnlessReady = async (deadlineMs: number): Promise<void> => {
          const ready =
            nextAfterMs > 0 && (await isReady(client, deadlineMs + this.linkMs(), stop.signal))
          if (!isCurrent()) return

          if (ready) timer = setTimeout(nextUnlessReady, laterReadyMs, laterReadyMs)
          else next()
        }

        // The link is known only when a connection has been made.
        const allowForLink = (): void => {
          timer = setTimeout(nextUnlessReady, this.linkMs(), firstReadyMs)
        }

        if (started < count) {
          timer = setTimeout(
            nextAfterMs > 0 ? allowForLink : nextUnlessReady,
            nextAfterMs,
            firstReadyMs,
          )
        }

        question(client, stop.signal).then(
          (response) => {
            if (stop.signal.aborted) return
            this.#preferred = index
            finish()
            resolve(response)
          },
          (error: unknown) => {
            if (stop.signal.aborted) return

            if (++failed === count) {
              finish()
              reject(error)
            } else {
              next()
            }
          },
        )
      }

      if (signal?.aborted) {
        reject(signal.reason)
      } else if (count === 0) {
        reject(new Error('there is no API server'))
      } else {
        signal?.addEventListener('abort', onAbort, { once: true })
        next()
      }
    })
  }
  /**
   * Returns the first server that is ready. Queries all of them at once, repeatedly for `withinMs`.
   * Undefined if none is ready. `askMs` is the deadline of one request.
   */
  ready(
    withinMs: number,
    { askMs = 1000, signal }: { askMs?: number; signal?: AbortSignal | undefined } = {},
  ) {
    const readyz = async (
      client: KubernetesClient,
      stop: AbortSignal,
    ): Promise<KubernetesClient> => {
      if (!(await client.readyz({ deadlineMs: askMs, signal: stop })).ready) {
        throw new Error('not ready')
      }
      return client
    }

    const once = (): Promise<KubernetesClient | undefined> =>
      this.ask(readyz, signal, 0).catch(fallBackTo(undefined))

    return until({ everyMs: 200, withinMs, signal }, once, () => undefined).catch(
      fallBackTo(undefined),
    )
  }
}
