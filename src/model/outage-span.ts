/** Duration of an outage in milliseconds. `highMs` is Infinity if only a repair ends it. */
export interface OutageSpan {
  lowMs: number
  highMs: number
  /** The reason for the duration, in a few words. */
  because: string
}

export const span = (lowMs: number, highMs: number, because: string): OutageSpan => ({
  lowMs: Math.max(0, Math.round(lowMs)),
  highMs: Math.round(highMs),
  because,
})

export const noOutage = (because: string): OutageSpan => ({ lowMs: 0, highMs: 0, because })

export const unboundedOutage = (because: string): OutageSpan => ({
  lowMs: 0,
  highMs: Number.POSITIVE_INFINITY,
  because,
})

/**
 * Layers detect a failure in parallel, so users wait for the slowest one, not for the sum.
 * `because` is that of the slowest.
 */
export const combineParallel = (...spans: readonly OutageSpan[]): OutageSpan =>
  spans.reduce((worst, current) => ({
    lowMs: Math.max(worst.lowMs, current.lowMs),
    highMs: Math.max(worst.highMs, current.highMs),
    because: current.highMs > worst.highMs ? current.because : worst.because,
  }))

/** Two phases in sequence: detection, then reaction. */
export const combineSequential = (
  first: OutageSpan,
  second: OutageSpan,
  because = first.because,
): OutageSpan => span(first.lowMs + second.lowMs, first.highMs + second.highMs, because)
