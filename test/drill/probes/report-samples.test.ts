import { expect, it, onTestFinished, vi } from 'vitest'
import { reportSamples } from '../../../src/drill/probes/report-samples.js'
import type { Sample } from '../../../src/drill/probes/samples.js'
import type { EventBody } from '../../../src/model/event.js'

/**
 * The events of a minute, with ten new connections a second. A sample exists once its request has
 * ended.
 */
const collectEvents = (resultAt: (atMs: number) => Partial<Sample>): EventBody[] => {
  vi.useFakeTimers({ now: 0 })
  onTestFinished(() => void vi.useRealTimers())

  const allSamples = Array.from(
    { length: 500 },
    (_, index): Sample => ({ atMs: index * 100, tookMs: 5, ok: true, ...resultAt(index * 100) }),
  )

  const series = (fromMs: number, toMs: number) => {
    const samples = allSamples.filter(({ atMs, tookMs }) => atMs >= fromMs && atMs + tookMs <= toMs)
    return [{ probe: 'new connection', intervalMs: 100, ownDelayMs: 0, samples }]
  }

  const events: EventBody[] = []
  const stop = reportSamples({ series }, (event) => events.push(event), Date.now)
  vi.advanceTimersByTime(60_000)
  stop()
  vi.advanceTimersByTime(60_000)

  expect(events).toHaveLength(30)

  return events
}

it('reports an outage while it lasts, and counts each request once', () => {
  const events = collectEvents((atMs) =>
    atMs >= 4000 && atMs < 34_000 ? { ok: false, retryOk: true } : {},
  )

  expect(events[0]).toMatchObject({ recent: { requests: 20, failed: 0, slowMs: 5 } })
  expect(events[4]).toMatchObject({
    clients: [{ failed: 60, longestMs: 6000 }, {}],
    recent: { requests: 20, failed: 20, slowMs: null },
  })
  expect(events.at(-1)).toMatchObject({
    clients: [
      { name: 'new connection', requests: 500, failed: 300, longestMs: 30_000 },
      { name: 'new connection, one retry', requests: 500, failed: 0, longestMs: 0 },
    ],
  })
})

it('counts timeouts that arrive after later successes, with their real length', () => {
  const events = collectEvents((atMs) =>
    atMs >= 3000 && atMs < 4500 ? { ok: false, tookMs: 4000 } : {},
  )

  expect(events.at(-1)).toMatchObject({
    clients: [{ requests: 500, failed: 15, longestMs: 1500 }, {}],
  })
})

it('corrects an outage that slow successes divide', () => {
  const events = collectEvents((atMs) =>
    atMs < 3000 || atMs >= 6000 ? {} : atMs % 1000 === 0 ? { tookMs: 3500 } : { ok: false },
  )

  expect(events.at(-1)).toMatchObject({ clients: [{ failed: 27, longestMs: 900 }, {}] })
})

it('ignores requests of a client that stalled', () => {
  const events = collectEvents((atMs) => (atMs === 3000 ? { ok: false, void: true } : {}))

  expect(events.at(-1)).toMatchObject({ clients: [{ requests: 499, failed: 0, longestMs: 0 }, {}] })
})
