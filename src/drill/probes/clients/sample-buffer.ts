import { isVoid } from '../samples.js'
import type { SampleRow } from './protocol.js'
import type { Stalls } from './stalls.js'

interface Entry {
  key: string
  intervalMs: number
  dueMs: number
  endMs: number
  why: string
  retry: 1 | 0 | -1
  noVerdict: boolean
}

/**
 * Stores samples until they are reported. Only then is it decided whether a sample is void: a
 * response that is read right after a stall is processed before the timer tick that detects the
 * stall.
 */
export class SampleBuffer {
  #entries: Entry[] = []
  /** Requests that were due but not sent, because too many others were running. */
  dropped = 0

  constructor(
    private readonly stalls: Stalls,
    private readonly isRemote = false,
  ) {}

  /** `why` '' = success. `noVerdict`: the test could not run, so its result is unknown. */
  add(entry: {
    key: string
    intervalMs: number
    dueMs: number
    endMs: number
    why: string
    retry?: 1 | 0 | -1
    noVerdict?: boolean
  }): void {
    this.#entries.push({ retry: -1, noVerdict: false, ...entry })
  }

  /**
   * Returns all samples that ended before the last tick, or all of them if the schedule has
   * stopped.
   */
  take(): SampleRow[] {
    const rows = this.#entries.map(
      ({ key, intervalMs, dueMs, endMs, why, retry, noVerdict }): SampleRow => {
        const stalled = isVoid(
          this.stalls.within(dueMs, endMs),
          endMs - dueMs,
          intervalMs,
          this.isRemote,
        )

        return [key, round(dueMs), round(endMs - dueMs), why, retry, stalled || noVerdict ? 1 : 0]
      },
    )

    this.#entries = []
    return rows
  }
}

const round = (ms: number): number => Math.round(ms * 100) / 100
