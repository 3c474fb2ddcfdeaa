import { replaceUnprintable } from '../../drill/report/html/markup.js'
import { heartbeatMs, type View } from '../../model/view.js'

/** One measurement of the endpoint. `ms` is null without a successful request. */
export interface Sample {
  atMs: number
  ms: number | null
  failed: boolean
}

export interface ConnectionState {
  view?: View
  /** The server's time in its last message. The browser's own clock may differ. */
  nowMs: number
  /** The server does not respond, so nothing is current. */
  lost: boolean
  /** The latency of the endpoint since the page was opened, for five minutes at most. */
  samples: readonly Sample[]
}

const sampleRetentionMs = 300_000

const withSample = (
  samples: readonly Sample[],
  { snapshot: { endpoint } }: View,
): readonly Sample[] => {
  if (endpoint === undefined || endpoint.atMs <= (samples.at(-1)?.atMs ?? 0)) return samples

  const { atMs, ready, latencyMs = null } = endpoint
  return [
    ...samples.filter((sample) => sample.atMs > atMs - sampleRetentionMs),
    { atMs, ms: ready ? latencyMs : null, failed: !ready },
  ]
}

/**
 * Subscribes to the server's events. Calls `onUpdate` after each message, and when the connection
 * is lost. The browser reconnects automatically.
 */
export const connect = (onUpdate: (state: ConnectionState) => void): void => {
  let state: ConnectionState = { nowMs: 0, lost: false, samples: [] }
  let heartbeatTimer: ReturnType<typeof setTimeout> | undefined

  const update = (change: Partial<ConnectionState>): void => {
    state = { ...state, ...change }
    clearTimeout(heartbeatTimer)

    // A server that is frozen, or a tunnel that is cut, leaves the connection open.
    if (!state.lost) heartbeatTimer = setTimeout(() => update({ lost: true }), 3 * heartbeatMs)
    onUpdate(state)
  }

  const events = new EventSource('events')
  events.addEventListener('message', ({ data }: MessageEvent<string>) => {
    const view = JSON.parse(data, (_, value: unknown) =>
      typeof value === 'string' ? replaceUnprintable(value) : value,
    ) as View

    update({
      view,
      nowMs: Date.parse(view.at),
      lost: false,
      samples: withSample(state.samples, view),
    })
  })

  events.addEventListener('heartbeat', ({ data }: MessageEvent<string>) =>
    update({ nowMs: Date.parse(data), lost: false }),
  )
  events.addEventListener('error', () => update({ lost: true }))
  update({})
}
