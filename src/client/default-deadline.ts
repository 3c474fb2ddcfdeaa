import { TransportError } from './transport.js'

/** How long a server counts as slow after a timeout. */
const slowPeriodMs = 60_000

/**
 * The deadline of requests that have none of their own. `normalMs` is short, so that a frozen server
 * costs little time. An overloaded server would miss it on every retry, so it gets `slowMs` for a
 * while after a timeout.
 */
export class DefaultDeadline {
  #slowUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly normalMs: number,
    private readonly slowMs: number,
  ) {}

  get currentMs(): number {
    return performance.now() < this.#slowUntilMs ? this.slowMs : this.normalMs
  }

  recordFailure(error: unknown): void {
    if (!(error instanceof TransportError) || !error.timedOut) return

    // The kernel accepts connections for a busy server, so this one is unreachable instead.
    if (error.phase === 'dial') return

    this.#slowUntilMs = performance.now() + slowPeriodMs
  }
}
