import { monotonicMs } from '../../base/clock.js'
import type { ClientFigures, Emit } from '../../model/event.js'
import { afterOneRetry, percentilesOf } from './measure.js'
import type { Measurement } from './measurement.js'
import type { Sample, Series } from './samples.js'

const everyMs = 2000
/**
 * A sample has the time when its request was due, but arrives when it has ended. No request and
 * retry take this long.
 */
const lateMs = 15_000
/** Slow successes can still divide a younger run of failures. */
const settledMs = 8000

interface Tally {
  figures: ClientFigures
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

const reported = (series: Series): Series[] => {
  if (series.server !== undefined) return []
  if (series.probe === 'new connection') return [series, afterOneRetry(series)]
  return series.probe === 'writes' || series.application ? [series] : []
}

/** Adds the samples that were not counted yet, and returns them. */
const count = (tally: Tally, series: Series, nowMs: number): Sample[] => {
  const { figures, counted, failingSinceMs } = tally
  const samples = series.samples.filter((sample) => !sample.void).sort((a, b) => a.atMs - b.atMs)
  const added = samples.filter((sample) => !counted.has(sample.atMs))
  figures.requests += added.length
  figures.failed += added.filter(({ ok }) => !ok).length
  tally.counted = new Set(samples.map((sample) => sample.atMs))

  // A timeout arrives after the successes that followed it, so each round looks at all recent
  // samples again.
  let sinceMs =
    failingSinceMs !== undefined && failingSinceMs < (samples[0]?.atMs ?? 0)
      ? failingSinceMs
      : undefined
  figures.longestMs = tally.settledLongestMs

  for (const { atMs, ok } of samples) {
    sinceMs = ok ? undefined : (sinceMs ?? atMs)
    if (sinceMs !== undefined) {
      figures.longestMs = Math.max(
        figures.longestMs,
        Math.round(atMs - sinceMs + series.intervalMs),
      )
    }

    if (atMs < nowMs - settledMs) {
      tally.settledLongestMs = figures.longestMs
      tally.failingSinceMs = sinceMs
    }
  }

  return added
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
    let recent: Sample[] = []
    for (const series of clients
      .series(Math.max(startMs, nowMs() - lateMs), nowMs())
      .flatMap(reported)) {
      const name = series.probe
      const tally = tallies.get(name) ?? {
        figures: { name, requests: 0, failed: 0, longestMs: 0 },
        counted: new Set(),
        settledLongestMs: 0,
      }

      tallies.set(name, tally)
      const added = count(tally, series, nowMs())
      if (name === 'new connection') recent = added
    }

    const { p95 } = percentilesOf(recent)
    emit({
      type: 'clients.sampled',
      clients: [...tallies.values()]
        .filter(({ figures }) => figures.requests > 0)
        .map(({ figures }) => ({ ...figures })),
      recent: {
        requests: recent.length,
        failed: recent.filter(({ ok }) => !ok).length,
        slowMs: p95 === null ? null : Math.round(p95),
      },
    })
  }, everyMs).unref()

  return () => clearInterval(timer)
}
