import { monotonicMs } from '../../../base/clock.js'
import { decodeSample } from '../sample-fields.js'
import type { Sample, Series } from '../samples.js'
import type { LoadClientMessage, RequestClass, SampleRow } from './protocol.js'

type UsageReport = Extract<LoadClientMessage, { own: unknown }>['own']

/** Resource usage and delays of the load client. */
export interface LoadClientStats {
  /** Average number of used CPUs since the start. */
  cores: number
  rssBytes: number
  /** p99 of the event loop delay in the worst second, and the longest stall. */
  delayP99Ms: number
  delayMaxMs: number
  stalls: number
  /** Requests that were due but not sent. */
  dropped: number
}

/** Samples from a load client, by class. */
export class ReceivedSamples {
  /** The request classes and their intervals. Each entry applies from `fromMs` on. */
  readonly #periods: { fromMs: number; classes: readonly RequestClass[] }[] = []
  readonly #byKey = new Map<string, Sample[]>()
  #usageReports: UsageReport[] = []

  /** Call this at the start, and whenever the intervals change. */
  setClasses(classes: readonly RequestClass[]): void {
    this.#periods.push({ fromMs: monotonicMs(), classes })
    for (const { key } of classes) this.#byKey.set(key, this.#byKey.get(key) ?? [])
  }

  add(rows: readonly SampleRow[]): void {
    for (const [key, ...fields] of rows) this.#byKey.get(key)?.push(decodeSample(fields))
  }

  addUsage(report: UsageReport): void {
    this.#usageReports.push(report)
  }

  /** The samples of each class that were due in [fromMs, toMs). */
  series(fromMs: number, toMs: number): Series[] {
    // A usage report covers the second before it, so include the first one after `toMs`.
    const usageReports = this.#usageReports.filter(
      (report) => report.atMs >= fromMs && report.atMs < toMs + 1000,
    )
    const ownDelayMs = Math.max(0, ...usageReports.map((report) => report.delayP99Ms))
    const period =
      this.#periods.findLast((candidate) => candidate.fromMs <= fromMs) ?? this.#periods[0]

    return (period?.classes ?? []).map(({ key, probe, server, intervalMs }) => ({
      probe,
      ...(server === undefined ? {} : { server }),
      intervalMs,
      ownDelayMs,
      samples: (this.#byKey.get(key) ?? [])
        .filter(({ atMs }) => atMs >= fromMs && atMs < toMs)
        .sort((a, b) => a.atMs - b.atMs),
    }))
  }

  forget(beforeMs: number): void {
    for (const [key, samples] of this.#byKey) {
      const recentSamples = samples.filter((sample) => sample.atMs >= beforeMs)
      this.#byKey.set(key, recentSamples)
    }
  }

  figures(): LoadClientStats {
    const [first] = this.#usageReports
    const last = this.#usageReports.at(-1)
    const spanMs = first && last ? last.atMs - first.atMs : 0
    const cpuMs = this.#usageReports.reduce((sum, report) => sum + report.cpuMs, 0)

    return {
      cores: spanMs > 0 ? cpuMs / spanMs : 0,
      rssBytes: Math.max(0, ...this.#usageReports.map((report) => report.rssBytes)),
      delayP99Ms: Math.max(0, ...this.#usageReports.map((report) => report.delayP99Ms)),
      delayMaxMs: Math.max(0, ...this.#usageReports.map((report) => report.delayMaxMs)),
      stalls: this.#usageReports.reduce((sum, report) => sum + report.stalls.length, 0),
      dropped: last?.dropped ?? 0,
    }
  }
}
