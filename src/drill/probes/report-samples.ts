// Keeps running totals of requests, failures and the longest outage for the live progress display.

import { monotonicMs } from '../../base/clock.js'
import type { ClientStats, Emit } from '../../model/event.js'
import { getLatencyPercentiles, withOneRetry } from './measure.js'
import type { Measurement } from './measurement.js'
import type { Sample, Series } from './samples.js'

const reportIntervalMs = 2000
/**
 * How far each report looks back. A sample is timestamped when its request was due, but arrives
 * when it has ended. No request and its retry take this long.
 */
const maxSampleDelayMs = 15_000
/** Until a run of failures is this old, a slow success can still arrive and split it. */
const settleTimeMs = 8000

interface Tally {
  stats: ClientStats
  /** Due times of the samples that were counted in the last round. */
  counted: Set<number>
  /** The longest run of failures that cannot become shorter. */
  settledLongestMs: number
  /**
   * Start of the outage that includes the last settled sample. It can be older than all recent
   * samples.
   */
  failingSinceMs?: number | undefined
}

const selectReportedSeries = (series: Series): Series[] => {
  if (series.server !== undefined) return []
  if (series.probe === 'new connection') return [series, withOneRetry(series)]
  return series.probe === 'writes' || series.application ? [series] : []
}

/** Adds the samples that were not counted yet, and returns them. */
const updateTally = (tally: Tally, series: Series, nowMs: number): Sample[] => {
  const { stats, counted, failingSinceMs } = tally
  const samples = series.samples.filter((sample) => !sample.void).sort((a, b) => a.atMs - b.atMs)
  const newSamples = samples.filter((sample) => !counted.has(sample.atMs))

  stats.requests += newSamples.length
  stats.failed += newSamples.filter(({ ok }) => !ok).length
  tally.counted = new Set(samples.map((sample) => sample.atMs))

  // A timeout arrives after the successes that followed it, so each round looks at all recent
  // samples again.
  let sinceMs =
    failingSinceMs !== undefined && failingSinceMs < (samples[0]?.atMs ?? 0)
      ? failingSinceMs
      : undefined
  stats.longestMs = tally.settledLongestMs

  for (const { atMs, ok } of samples) {
    sinceMs = ok ? undefined : (sinceMs ?? atMs)
    if (sinceMs !== undefined) {
      const outageMs = Math.round(atMs - sinceMs + series.intervalMs)
      stats.longestMs = Math.max(stats.longestMs, outageMs)
    }

    if (atMs < nowMs - settleTimeMs) {
      tally.settledLongestMs = stats.longestMs
      tally.failingSinceMs = sinceMs
    }
  }

  return newSamples
}

/**
 * Emits `clients.sampled` every two seconds, until the returned function is called. It looks only
 * at the latest samples, so its cost does not grow with the duration. No verdict depends on these
 * figures.
 */
export const reportSamples = (
  clients: Pick<Measurement, 'series'>,
  emit: Emit,
  nowMs: () => number = monotonicMs,
): (() => void) => {
  const startMs = nowMs()
  const tallies = new Map<string, Tally>()

  const timer = setInterval(() => {
    const fromMs = Math.max(startMs, nowMs() - maxSampleDelayMs)
    const reportedSeries = clients.series(fromMs, nowMs()).flatMap(selectReportedSeries)

    let recentSamples: Sample[] = []
    for (const series of reportedSeries) {
      const name = series.probe
      const tally = tallies.get(name) ?? {
        stats: { name, requests: 0, failed: 0, longestMs: 0 },
        counted: new Set(),
        settledLongestMs: 0,
      }

      tallies.set(name, tally)
      const newSamples = updateTally(tally, series, nowMs())
      if (name === 'new connection') recentSamples = newSamples
    }

    const { p95 } = getLatencyPercentiles(recentSamples)
    emit({
      type: 'clients.sampled',
      clients: [...tallies.values()]
        .filter(({ stats }) => stats.requests > 0)
        .map(({ stats }) => ({ ...stats })),
      recent: {
        requests: recentSamples.length,
        failed: recentSamples.filter(({ ok }) => !ok).length,
        slowMs: p95 === null ? null : Math.round(p95),
      },
    })
  }, reportIntervalMs).unref()

  return () => clearInterval(timer)
}
