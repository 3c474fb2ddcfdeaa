/** Duration of an outage in milliseconds. `highMs` is Infinity if only a repair ends it. */
export interface Span {
  lowMs: number
  highMs: number
  /** The reason for the duration, in a few words. */
  because: string
}

export const span = (lowMs: number, highMs: number, because: string): Span => ({
  lowMs: Math.max(0, Math.round(lowMs)),
  highMs: Math.round(highMs),
  because,
})

export const nothing = (because: string): Span => ({ lowMs: 0, highMs: 0, because })

export const unbounded = (because: string): Span => ({
  lowMs: 0,
  highMs: Number.POSITIVE_INFINITY,
  because,
})

/**
 * Layers detect a failure in parallel, so users wait for the slowest one, not for the sum.
 * `because` is that of the slowest.
 */
export const slowestOf = (...spans: readonly Span[]): Span =>
  spans.reduce((worst, current) => ({
    lowMs: Math.max(worst.lowMs, current.lowMs),
    highMs: Math.max(worst.highMs, current.highMs),
    because: current.highMs > worst.highMs ? current.because : worst.because,
  }))

/** Two phases in sequence: detection, then reaction. */
export const inTurn = (first: Span, second: Span, because = first.because): Span =>
  span(first.lowMs + second.lowMs, first.highMs + second.highMs, because)
