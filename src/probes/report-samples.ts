import { monotonicMs } from '../base/clock.js'
import type { ClientFigures, Emit } from '../model/event.js'
import { afterOneRetry, percentilesOf } from './measure.js'
import type { Measurement } from './measurement.js'
import type { Sample, Series } from './samples.js'

const everyMs = 2000
/** A sample has the time when its request was due, but arrives when it has ended. No request and retry take this long. */
const lateMs = 15_000

interface Tally {
  figures: ClientFigures
  /** Due times of the samples that were counted in the last round. */
  counted: Set<number>
  lastOkMs: number
  failingSinceMs?: number | undefined
}

const reported = (series: Series): Series[] => {
  if (series.server !== undefined) return []
  if (series.probe === 'new connection') return [series, afterOneRetry(series)]
  return series.probe === 'writes' || series.application ? [series] : []
}

/** Adds the samples that were not counted yet, and returns them. */
const count = (tally: Tally, { samples, intervalMs }: Series): Sample[] => {
  const added = samples.filter((one) => !one.void && !tally.counted.has(one.atMs)).sort((a, b) => a.atMs - b.atMs)
  tally.counted = new Set(samples.map((one) => one.atMs))
  const { figures } = tally
  for (const { atMs, ok } of added) {
    figures.requests++
    if (!ok) figures.failed++
    // A timeout arrives after the successes that followed it.
    const sinceMs = tally.failingSinceMs ?? (ok ? undefined : atMs)
    if (sinceMs !== undefined) figures.longestMs = Math.max(figures.longestMs, Math.round(atMs - sinceMs + (ok ? 0 : intervalMs)))
    if (ok) tally.lastOkMs = Math.max(tally.lastOkMs, atMs)
    tally.failingSinceMs = sinceMs !== undefined && sinceMs > tally.lastOkMs ? sinceMs : undefined
  }
  return added
}

/**
 * Emits `clients.sampled` every two seconds, until the returned function is called. It looks only at the latest samples, so its cost does
 * not grow with the duration. No verdict depends on these figures.
 */
export const reportSamples = (clients: Pick<Measurement, 'series'>, emit: Emit, nowMs: () => number = monotonicMs): (() => void) => {
  const startMs = nowMs()
  const tallies = new Map<string, Tally>()
  const timer = setInterval(() => {
    let recent: Sample[] = []
    for (const series of clients.series(Math.max(startMs, nowMs() - lateMs), nowMs()).flatMap(reported)) {
      const name = series.probe
      const tally = tallies.get(name) ?? { figures: { name, requests: 0, failed: 0, longestMs: 0 }, counted: new Set(), lastOkMs: 0 }
      tallies.set(name, tally)
      const added = count(tally, series)
      if (name === 'new connection') recent = added
    }
    const { p95 } = percentilesOf(recent)
    emit({
      type: 'clients.sampled',
      clients: [...tallies.values()].filter(({ figures }) => figures.requests > 0).map(({ figures }) => ({ ...figures })),
      recent: { requests: recent.length, failed: recent.filter(({ ok }) => !ok).length, slowMs: p95 === null ? null : Math.round(p95) },
    })
  }, everyMs).unref()
  return () => clearInterval(timer)
}
