import { type Span, span } from '../model/span.js'
import type { Timing } from '../model/timing.js'

/** Duration of `systemctl`, which checks whether the proxy is restarting, under CPU contention. */
const askedMs = 100

/**
 * The check of the proxy runs at most once a second. For a shorter interval, each run makes several
 * attempts.
 */
const checkRuns = (timing: Timing) => {
  const { intervalMs, fall } = timing.vrrpCheck
  const quick = intervalMs < 1000
  const looks = quick ? Math.max(1, Math.floor(1000 / intervalMs)) : 1

  return {
    quick,
    periodMs: Math.max(1000, intervalMs),
    looksMs: (looks - 1) * intervalMs,
    fall,
    intervalMs,
  }
}

/**
 * Time from the stop of the proxy until its check has failed. Each attempt fails at once, and
 * systemd reports that the proxy is not restarting.
 */
export const proxyGoneSeenMs = (timing: Timing): Span => {
  const { quick, periodMs, looksMs, fall, intervalMs } = checkRuns(timing)
  // Worst case: the proxy stops just after the last attempt of a run.
  if (quick) {
    return span(
      0,
      periodMs - looksMs + askedMs,
      `refused at the next check, ${intervalMs} ms apart`,
    )
  }

  const because = `${fall} refused checks ${intervalMs} ms apart`
  return span((fall - 1) * periodMs, fall * periodMs, because)
}

/** The proxy is frozen: each attempt times out. */
export const proxyFrozenSeenMs = (timing: Timing): Span => {
  const { quick, periodMs, looksMs, fall, intervalMs } = checkRuns(timing)
  const { timeoutMs } = timing.vrrpCheck
  const because = `${fall} checks without an answer in ${timeoutMs} ms`

  // Attempts start at fixed times. If one takes until its time limit, the next starts at once.
  if (quick) {
    return span(
      fall * timeoutMs,
      periodMs - looksMs + timeoutMs + (fall - 1) * Math.max(timeoutMs, intervalMs),
      because,
    )
  }

  return span((fall - 1) * periodMs + timeoutMs, fall * periodMs + timeoutMs, because)
}
