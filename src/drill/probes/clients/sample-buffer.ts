// Collects the load client's request results (samples). A sample is void, and is ignored, if the
// client process itself stalled during the request, because it then says nothing about the cluster.

import { isVoid } from '../samples.js'
import type { SampleRow } from './protocol.js'
import type { StallMonitor } from './stalls.js'

interface BufferedSample {
  key: string
  intervalMs: number
  dueMs: number
  endMs: number
  why: string
  /** 1 if the retry succeeded, 0 if it failed, -1 if there was none. */
  retry: 1 | 0 | -1
  noVerdict: boolean
}

/**
 * Stores samples until they are reported. Only then is it decided whether a sample is void: a
 * response that is read right after a stall is processed before the timer tick that detects the
 * stall.
 */
export class SampleBuffer {
  #entries: BufferedSample[] = []
  /** Requests that were due but not sent, because too many others were running. */
  dropped = 0

  constructor(
    private readonly stalls: StallMonitor,
    private readonly isRemote = false,
  ) {}

  /** An empty `why` means success. `noVerdict`: the probe could not run, so the sample is void. */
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

  /** Returns the buffered samples as rows, and empties the buffer. */
  take(): SampleRow[] {
    const rows = this.#entries.map((entry) => this.#toRow(entry))
    this.#entries = []
    return rows
  }

  #toRow({ key, intervalMs, dueMs, endMs, why, retry, noVerdict }: BufferedSample): SampleRow {
    const tookMs = endMs - dueMs
    const stalledMs = this.stalls.within(dueMs, endMs)
    const isUnusable = isVoid(stalledMs, tookMs, intervalMs, this.isRemote) || noVerdict

    return [key, roundMs(dueMs), roundMs(tookMs), why, retry, isUnusable ? 1 : 0]
  }
}

const roundMs = (ms: number): number => Math.round(ms * 100) / 100
