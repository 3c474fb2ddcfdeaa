import { monotonicMs } from '../../../base/clock.js'
import type { StallMonitor } from './stalls.js'

/** Time between two requests. Infinity = no requests. */
export interface Cadence {
  intervalMs: number
}

interface Entry {
  cadence: Cadence
  nextMs: number
  fire: (dueMs: number) => void
}

/**
 * Minimum time between two ticks: shorter than any interval, but long enough not to keep a CPU
 * busy.
 */
const minTickMs = 4

/** Spreads the first requests over the interval, so that classes start in different ticks. */
const getFirstDueMs = ({ intervalMs }: Cadence, position: number): number =>
  monotonicMs() + (intervalMs * ((position * 7) % 10)) / 10

/**
 * Starts each request when it is due, whether or not earlier ones have returned (open loop). After
 * a stall, overdue requests start at once with their original due time, so the record shows the
 * delay.
 */
export class Schedule {
  readonly #entries: Entry[] = []
  #timer: NodeJS.Timeout | undefined
  #expectedMs = 0
  #stopped = false

  constructor(private readonly stalls: StallMonitor) {}

  /**
   * `cadence` is read before each request, so its interval can change. Call `retime` after that.
   */
  add(cadence: Cadence, fire: (dueMs: number) => void): void {
    if (!Number.isFinite(cadence.intervalMs)) return
    this.#entries.push({ cadence, nextMs: getFirstDueMs(cadence, this.#entries.length), fire })
  }

  /** Keeps requests from waiting for the end of a longer interval that no longer applies. */
  retime(): void {
    for (const [i, entry] of this.#entries.entries()) {
      entry.nextMs = Math.min(entry.nextMs, getFirstDueMs(entry.cadence, i))
    }
  }

  start(): void {
    this.#expectedMs = Math.min(monotonicMs(), ...this.#entries.map(({ nextMs }) => nextMs))
    this.#tick()
  }

  stop(): void {
    this.#stopped = true
    clearTimeout(this.#timer)
  }

  #tick(): void {
    if (this.#stopped) return

    const nowMs = monotonicMs()
    this.stalls.tick(this.#expectedMs, nowMs)

    let wakeMs = Number.POSITIVE_INFINITY
    for (const entry of this.#entries) {
      while (entry.nextMs <= nowMs) {
        const dueMs = entry.nextMs
        entry.nextMs += entry.cadence.intervalMs
        entry.fire(dueMs)
      }

      wakeMs = Math.min(wakeMs, entry.nextMs)
    }

    const tickEndMs = monotonicMs()
    // The process can also stall within a tick, so report the tick's own duration too.
    this.stalls.tick(nowMs, tickEndMs)
    this.#expectedMs = Math.max(wakeMs, nowMs + minTickMs, tickEndMs)

    // Node rounds down to whole milliseconds, and an early tick would start nothing.
    this.#timer = setTimeout(
      () => this.#tick(),
      Math.max(1, Math.ceil(this.#expectedMs - tickEndMs)),
    )
  }
}
