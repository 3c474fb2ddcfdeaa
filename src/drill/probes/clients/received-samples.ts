import { monotonicMs } from '../../../base/clock.js'
import { sampleOf } from '../sample-fields.js'
import type { Sample, Series } from '../samples.js'
import type { ClassHead, Line, SampleRow } from './protocol.js'

type Own = Extract<Line, { own: unknown }>['own']

/** Resource usage and delays of the load client. */
export interface LoadClientFigures {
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
export class Samples {
  /** The classes with their intervals, from each time on. */
  readonly #periods: { fromMs: number; heads: readonly ClassHead[] }[] = []
  readonly #byKey = new Map<string, Sample[]>()
  #own: Own[] = []

  /** Call this at the start, and whenever the intervals change. */
  setClasses(heads: readonly ClassHead[]): void {
    this.#periods.push({ fromMs: monotonicMs(), heads })
    for (const { key } of heads) this.#byKey.set(key, this.#byKey.get(key) ?? [])
  }

  add(rows: readonly SampleRow[]): void {
    for (const [key, ...fields] of rows) this.#byKey.get(key)?.push(sampleOf(fields))
  }

  own(own: Own): void {
    this.#own.push(own)
  }

  series(fromMs: number, toMs: number): Series[] {
    const during = this.#own.filter((one) => one.atMs >= fromMs && one.atMs < toMs + 1000)
    const ownDelayMs = Math.max(0, ...during.map((one) => one.delayP99Ms))
    const period =
      this.#periods.findLast((candidate) => candidate.fromMs <= fromMs) ?? this.#periods[0]

    return (period?.heads ?? []).map(({ key, probe, server, intervalMs }) => ({
      probe,
      ...(server === undefined ? {} : { server }),
      intervalMs,
      ownDelayMs,
      samples: (this.#byKey.get(key) ?? [])
        .filter((one) => one.atMs >= fromMs && one.atMs < toMs)
        .sort((a, b) => a.atMs - b.atMs),
    }))
  }

  forget(beforeMs: number): void {
    for (const [key, samples] of this.#byKey) {
      this.#byKey.set(
        key,
        samples.filter((sample) => sample.atMs >= beforeMs),
      )
    }
  }

  figures(): LoadClientFigures {
    const [first] = this.#own
    const last = this.#own.at(-1)
    const spanMs = first && last ? last.atMs - first.atMs : 0
    const cpuMs = this.#own.reduce((sum, one) => sum + one.cpuMs, 0)

    return {
      cores: spanMs > 0 ? cpuMs / spanMs : 0,
      rssBytes: Math.max(0, ...this.#own.map((one) => one.rssBytes)),
      delayP99Ms: Math.max(0, ...this.#own.map((one) => one.delayP99Ms)),
      delayMaxMs: Math.max(0, ...this.#own.map((one) => one.delayMaxMs)),
      stalls: this.#own.reduce((sum, one) => sum + one.stalls.length, 0),
      dropped: last?.dropped ?? 0,
    }
  }
}
