// Predicts how long a load balancer's health check (proxy-check.ts) needs to detect a stopped or
// frozen proxy, as a range from best to worst case.

import { type OutageSpan, span } from '../model/outage-span.js'
import type { Timing } from '../model/timing.js'

/** Duration of `systemctl`, which checks whether the proxy is restarting, under CPU contention. */
const systemctlMs = 100

/**
 * The check of the proxy runs at most once a second. For a shorter interval, each run makes several
 * attempts.
 */
const getCheckSchedule = (timing: Timing) => {
  const { intervalMs, fall } = timing.vrrpCheck
  const isSubSecond = intervalMs < 1000
  const attempts = isSubSecond ? Math.max(1, Math.floor(1000 / intervalMs)) : 1

  return {
    isSubSecond,
    periodMs: Math.max(1000, intervalMs),
    attemptsMs: (attempts - 1) * intervalMs,
    fall,
    intervalMs,
  }
}

/**
 * Time from the stop of the proxy until its check has failed. Each attempt fails at once, and
 * systemd reports that the proxy is not restarting.
 */
export const proxyStopDetectionMs = (timing: Timing): OutageSpan => {
  const { isSubSecond, periodMs, attemptsMs, fall, intervalMs } = getCheckSchedule(timing)
  // Worst case: the proxy stops just after the last attempt of a run.
  if (isSubSecond) {
    return span(
      0,
      periodMs - attemptsMs + systemctlMs,
      `refused at the next check, ${intervalMs} ms apart`,
    )
  }

  const reason = `${fall} refused checks ${intervalMs} ms apart`
  return span((fall - 1) * periodMs, fall * periodMs, reason)
}

/** Time until the check of a frozen proxy has failed. Each attempt times out. */
export const proxyFreezeDetectionMs = (timing: Timing): OutageSpan => {
  const { isSubSecond, periodMs, attemptsMs, fall, intervalMs } = getCheckSchedule(timing)
  const { timeoutMs } = timing.vrrpCheck
  const reason = `${fall} checks without a response in ${timeoutMs} ms`

  // Attempts start at fixed times. If one takes until its time limit, the next starts at once.
  if (isSubSecond) {
    return span(
      fall * timeoutMs,
      periodMs - attemptsMs + timeoutMs + (fall - 1) * Math.max(timeoutMs, intervalMs),
      reason,
    )
  }

  return span((fall - 1) * periodMs + timeoutMs, fall * periodMs + timeoutMs, reason)
}
