import { monotonicMs } from '../../../base/clock.js'
import type { RequestClass } from './protocol.js'
import type { SampleBuffer } from './sample-buffer.js'
import type { Watcher } from './watcher.js'

/**
 * Evaluates an open watch at regular times. It fails if it is not connected, or if an earlier
 * acknowledged write is not delivered within `staleMs`. The latency is the time from the start of
 * the latest delivered write to its delivery.
 */
export class WatchProbe {
  #undeliveredWrites: { revision: number; atMs: number }[] = []
  readonly #writeStartTimes = new Map<string, number>()
  #lagMs = 0
  #isActive = false

  constructor(
    private readonly requestClass: RequestClass,
    private readonly watcher: Watcher,
    private readonly buffer: SampleBuffer,
    private readonly staleMs: number,
  ) {}

  begin(): void {
    this.#undeliveredWrites = []
    this.#writeStartTimes.clear()
    this.#isActive = true
  }

  end(): void {
    this.#isActive = false
  }

  onWriteStarted(value: string): void {
    this.#writeStartTimes.set(value, monotonicMs())

    // Writes that never took effect are never delivered, so drop the oldest to bound the map.
    if (this.#writeStartTimes.size > 2000) {
      const oldestValues = [...this.#writeStartTimes.keys()].slice(0, 1000)
      for (const oldValue of oldestValues) this.#writeStartTimes.delete(oldValue)
    }
  }

  onDelivered(value: string): void {
    const startMs = this.#writeStartTimes.get(value)
    if (startMs === undefined) return

    this.#writeStartTimes.delete(value)
    this.#lagMs = monotonicMs() - startMs
  }

  onAcknowledged(revision: number): void {
    this.#undeliveredWrites.push({ revision, atMs: monotonicMs() })
  }

  /** Takes the sample for `dueMs`, after giving the watch `staleMs` to deliver earlier writes. */
  fire(dueMs: number): void {
    if (!this.#isActive) return

    const waitMs = Math.max(0, dueMs + this.staleMs - monotonicMs())
    setTimeout(() => this.#evaluate(dueMs), waitMs)
  }

  #evaluate(dueMs: number): void {
    if (!this.#isActive) return

    this.#undeliveredWrites = this.#undeliveredWrites.filter(
      (write) => write.revision > this.watcher.revision,
    )
    const isStale = this.#undeliveredWrites.some((write) => write.atMs <= dueMs)

    const failure = this.watcher.getDisconnectReason(dueMs) ?? (isStale ? 'stale' : '')
    const tookMs = failure === '' ? this.#lagMs : monotonicMs() - dueMs
    this.buffer.add({ ...this.requestClass, dueMs, endMs: dueMs + tookMs, why: failure })
  }
}
