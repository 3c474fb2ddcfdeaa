import { type IntervalHistogram, monitorEventLoopDelay } from 'node:perf_hooks'

/** A period in which the load client itself did not run, on the monotonic clock. */
export type Stall = [fromMs: number, toMs: number]

/**
 * Measures the delays of the load client itself. Node's histogram shows their length, and the ticks
 * of the schedule show their time: a late tick means that nothing ran since it was due.
 */
export class StallMonitor {
  readonly #histogram: IntervalHistogram = monitorEventLoopDelay({ resolution: 5 })
  #recent: Stall[] = []
  #unreported: Stall[] = []

  constructor(private readonly minStallMs: number) {
    this.#histogram.enable()
  }

  /** Call this for each tick. */
  tick(dueMs: number, nowMs: number): void {
    if (nowMs - dueMs <= this.minStallMs) return

    this.#recent.push([dueMs, nowMs])
    this.#unreported.push([dueMs, nowMs])
    if (this.#recent.length > 400) this.#recent = this.#recent.slice(-200)
  }

  /** Duration of all stalls between two points in time. */
  within(fromMs: number, toMs: number): number {
    let stalledMs = 0
    for (let i = this.#recent.length - 1; i >= 0; i--) {
      const stall = this.#recent[i]
      if (!stall || stall[1] < fromMs) break
      stalledMs += Math.max(0, Math.min(toMs, stall[1]) - Math.max(fromMs, stall[0]))
    }

    return stalledMs
  }

  /** Returns the statistics since the last call and resets them. */
  take(): { delayP99Ms: number; delayMaxMs: number; stalls: Stall[] } {
    // The histogram (in nanoseconds) may not have recorded the latest stall yet, and the reset
    // would lose it. So the maximum also considers the stalls that the ticks detected.
    const longestStallMs = Math.max(0, ...this.#unreported.map(([fromMs, toMs]) => toMs - fromMs))
    const delayMaxMs = Math.max(this.#histogram.max / 1e6, longestStallMs)
    const stats = {
      delayP99Ms: this.#histogram.percentile(99) / 1e6,
      delayMaxMs,
      stalls: this.#unreported,
    }

    this.#histogram.reset()
    this.#unreported = []
    return stats
  }

  close(): void {
    this.#histogram.disable()
  }
}
