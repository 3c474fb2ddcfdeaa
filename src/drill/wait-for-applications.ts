import { monotonicMs } from '../base/clock.js'
import { controllersTakeoverMs, nodeNotReadyMs } from '../config/outage/components.js'
import type { MachineSpec, Role } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import type { Measurement } from './probes/measurement.js'
import { waitWhile } from './wait-while.js'

/**
 * Time from a node becoming NotReady until the Service rules of all other nodes exclude it: pod
 * status, EndpointSlices and kube-proxy are updated in turn.
 */
const endpointPropagationMs = 5000
/** Covers about fifteen requests, which rarely all succeed while one replica of three is lost. */
const recentWindowMs = 3500

/**
 * The longest application outage that a fault may cause. It is at least the API outage, because the
 * application may need the API. If a worker is affected, it also covers the time until Services
 * exclude its pods. A controller-manager failover restarts the node grace period.
 */
export const getApplicationLimitMs = (
  timing: Timing,
  victims: readonly MachineSpec[],
  predictedMs: number | null,
): number => {
  const affectsRole = (role: Role): boolean => victims.some(({ roles }) => roles.includes(role))
  const takeoverMs = affectsRole('control-plane') ? controllersTakeoverMs(timing).highMs : 0
  const podExclusionMs = affectsRole('worker')
    ? takeoverMs + nodeNotReadyMs(timing).highMs + endpointPropagationMs
    : 0

  return Math.max(predictedMs ?? 0, podExclusionMs)
}

/**
 * Lists one outage for each application with a recently failed request. An outage is partial if
 * other requests succeeded. Requests sent from the victims do not count.
 */
const listOutages = (
  measurement: Measurement,
  victims: readonly string[],
): { isPartial: boolean }[] => {
  const nowMs = monotonicMs()
  const recentSeries = measurement
    .series(nowMs - recentWindowMs, nowMs)
    .filter(({ application, server = '' }) => application && !victims.includes(server))
  const urls = new Set(recentSeries.map(({ probe }) => probe))

  const outages: { isPartial: boolean }[] = []
  for (const url of urls) {
    const samples = recentSeries
      .filter((series) => series.probe === url)
      .flatMap((series) => series.samples)
    const validSamples = samples.filter((sample) => !sample.void)

    if (samples.length === 0) {
      // The results of probe pods arrive late if the fault interrupts the way to their logs.
      outages.push({ isPartial: true })
    } else if (validSamples.some(({ ok }) => !ok)) {
      outages.push({ isPartial: validSamples.some(({ ok }) => ok) })
    }
  }

  return outages
}

/**
 * Keeps a fault active while only some requests of an application fail, because Kubernetes takes
 * longer to exclude a lost replica than most faults last. An application that fails completely has
 * no replica to fail over to, so the fault is not prolonged for it.
 */
export const waitForFailover = (
  measurement: Measurement,
  victims: readonly string[],
  limitEndMs: number,
  signal: AbortSignal,
): Promise<void> =>
  waitWhile(
    'Services to exclude the lost replicas',
    () => listOutages(measurement, victims).some(({ isPartial }) => isPartial),
    limitEndMs + recentWindowMs,
    signal,
  )

/** Continues to measure after the revert until all applications respond. */
export const waitForApplicationRecovery = (
  measurement: Measurement,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> =>
  waitWhile(
    'the probed applications to respond again',
    () => listOutages(measurement, []).length > 0,
    untilMs,
    signal,
  )
