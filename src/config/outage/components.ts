// Formulas for the expected outage when a controller-manager, scheduler, node or DNS pod fails.

import { type OutageSpan, span } from '../../model/outage-span.js'
import type { Timing } from '../../model/timing.js'

/**
 * The leader of controller-manager or scheduler exited. Its lease expires, minus the time since its
 * last renewal. A standby checks once per retry period with a jitter of 1.2 (client-go,
 * leaderelection.go: JitterFactor), so up to 2.2 retry periods pass between two checks.
 */
export const leaseTakeoverMs = (timing: {
  lease: Pick<Timing['lease'], 'durationMs' | 'retryMs'>
}): OutageSpan => {
  const { durationMs, retryMs } = timing.lease
  return span(
    durationMs - retryMs,
    durationMs + 2.2 * retryMs,
    `leader lease of ${durationMs / 1000} s`,
  )
}

/**
 * Time from acquiring the lease until the last of the controller-manager's forty controllers has
 * started: 0.7 s on an idle computer, 2.5 s during a drill.
 */
const controllersStartMs = { low: 500, high: 2500 }

/**
 * A new controller-manager starts its controllers only when it has the lease. A scheduler has
 * already loaded everything.
 */
export const controllersTakeoverMs = (timing: Timing): OutageSpan => {
  const lease = leaseTakeoverMs(timing)
  return span(
    lease.lowMs + controllersStartMs.low,
    lease.highMs + controllersStartMs.high,
    `${lease.because}, then its controllers start`,
  )
}

/**
 * A node stops responding. Its lease is renewed every quarter of its duration. The controller waits
 * for the grace period and checks once per monitor period (nodelifecycle controller). Then Services
 * exclude its pods.
 */
export const nodeNotReadyMs = (timing: Timing): OutageSpan => {
  const { monitorGraceMs, monitorPeriodMs, leaseDurationMs } = timing.node
  return span(
    monitorGraceMs - leaseDurationMs / 4,
    monitorGraceMs + monitorPeriodMs,
    `node grace period of ${monitorGraceMs / 1000} s`,
  )
}

/**
 * The pods of a lost node are replaced only after their toleration has also expired
 * (DefaultTolerationSeconds). The upper limit allows 10 s for the start.
 */
export const podReplacementMs = (timing: Timing): OutageSpan => {
  const detection = nodeNotReadyMs(timing)
  const { monitorGraceMs, tolerationMs } = timing.node
  const because = `grace of ${monitorGraceMs / 1000} s, toleration of ${tolerationMs / 1000} s`
  return span(detection.lowMs + tolerationMs, detection.highMs + tolerationMs + 10_000, because)
}

/**
 * One of several DNS pods exited. Its share of queries is lost until the Service excludes it,
 * within seconds, because of its readiness probe (twice a second) or the lease of its node. A
 * resolver retries after 5 s (resolv.conf, timeout).
 */
export const dnsPodLostMs = (): OutageSpan => span(0, 5000, 'resolvers repeat a query after 5 s')
