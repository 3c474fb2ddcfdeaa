import { pause } from '../../base/clock.js'
import { heartbeatMs, type View } from '../../model/view.js'
import type { ViewSource } from './views.js'

/** Changes within this interval are sent as a single view. */
const minIntervalMs = 100
/** How long the browser waits before it reconnects. */
const retryMs = 1000

/**
 * Streams views as server-sent events. A view is only built when the connection accepts more data,
 * so nothing queues up for a slow browser: it skips to the latest view.
 */
export const createViewStream = (source: ViewSource): ReadableStream<Uint8Array> => {
  let hasChanged = true
  let isCancelled = false
  let sentMs = Number.NEGATIVE_INFINITY
  let wake = (): void => {}
  const unsubscribe = source.listen(() => {
    hasChanged = true
    wake()
  })

  const waitForChangeOrHeartbeat = (): Promise<void> =>
    new Promise((resolve) => {
      const timer = setTimeout(resolve, heartbeatMs)
      wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })

  const buildNextEvent = (): string => {
    const at = new Date().toISOString()
    if (!hasChanged) return `event: heartbeat\ndata: ${at}\n\n`

    hasChanged = false
    sentMs = performance.now()
    const view: View = { ...source.current(), at }
    return `retry: ${retryMs}\ndata: ${JSON.stringify(view)}\n\n`
  }

  return new ReadableStream(
    {
      pull: async (controller) => {
        if (!hasChanged) await waitForChangeOrHeartbeat()
        await pause(sentMs + minIntervalMs - performance.now())
        if (!isCancelled) controller.enqueue(Buffer.from(buildNextEvent()))
      },
      cancel: () => {
        isCancelled = true
        unsubscribe()
        wake()
      },
    },
    { highWaterMark: 0 },
  )
}
