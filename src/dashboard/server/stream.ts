import { pause } from '../../base/clock.js'
import { heartbeatMs, type View } from '../../model/view.js'
import type { ViewSource } from './views.js'

/** Changes that follow each other closely become one view. */
const leastGapMs = 100
/** After this time, a browser connects again. */
const retryMs = 1000

/**
 * The views as server-sent events. A view is made only when the connection accepts more data. So
 * nothing queues up for a slow browser: it skips views and gets the latest one.
 */
export const viewStream = (source: ViewSource): ReadableStream<Uint8Array> => {
  let changed = true
  let ended = false
  let sentMs = Number.NEGATIVE_INFINITY
  let wake = (): void => {}
  const stop = source.listen(() => {
    changed = true
    wake()
  })

  const changeOrHeartbeat = (): Promise<void> =>
    new Promise((done) => {
      const timer = setTimeout(done, heartbeatMs)
      wake = () => {
        clearTimeout(timer)
        done()
      }
    })

  const next = (): string => {
    const at = new Date().toISOString()
    if (!changed) return `event: heartbeat\ndata: ${at}\n\n`

    changed = false
    sentMs = performance.now()
    return `retry: ${retryMs}\ndata: ${JSON.stringify({ ...source.current(), at } satisfies View)}\n\n`
  }

  return new ReadableStream(
    {
      pull: async (controller) => {
        if (!changed) await changeOrHeartbeat()
        await pause(sentMs + leastGapMs - performance.now())
        if (!ended) controller.enqueue(Buffer.from(next()))
      },
      cancel: () => {
        ended = true
        stop()
        wake()
      },
    },
    { highWaterMark: 0 },
  )
}
