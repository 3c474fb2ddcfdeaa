import { monotonicMs, pause } from '../base/clock.js'
import { controllersTakeoverMs, nodeNotReadyMs } from '../config/outage/cluster-parts.js'
import type { MachineSpec, Role } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import type { Measurement } from './probes/measurement.js'

/**
 * From a node that is not ready to the rules of all other nodes: its pods, the EndpointSlices and
 * kube-proxy follow in turn.
 */
const endpointsMs = 5000
/** With one replica of three lost, fifteen requests in a row rarely succeed. */
const recentMs = 3500
const everyMs = 500

/**
 * The longest outage of an application that a fault may cause: that of the API, which it may need.
 * If the fault meets a worker, the time until Services exclude its pods. A controller-manager that
 * takes over meanwhile begins the grace period again.
 */
export const applicationLimitMs = (
  timing: Timing,
  victims: readonly MachineSpec[],
  predictedMs: number | null,
): number => {
  const meets = (role: Role): boolean => victims.some(({ roles }) => roles.includes(role))
  const takeoverMs = meets('control-plane') ? controllersTakeoverMs(timing).highMs : 0
  return Math.max(
    predictedMs ?? 0,
    meets('worker') ? takeoverMs + nodeNotReadyMs(timing).highMs + endpointsMs : 0,
  )
}

/**
 * The latest results of each application with a failure among them, from machines that the fault
 * spares.
 */
const failing = (measurement: Measurement, victims: readonly string[]): { isPartly: boolean }[] => {
  const nowMs = monotonicMs()
  const spared = measurement
    .series(nowMs - recentMs, nowMs)
    .filter(({ application, server = '' }) => application && !victims.includes(server))

  return [...new Set(spared.map(({ probe }) => probe))].flatMap((url) => {
    const samples = spared.flatMap((series) =>
      series.probe === url ? series.samples.filter((sample) => !sample.void) : [],
    )
    return samples.every(({ ok }) => ok) ? [] : [{ isPartly: samples.some(({ ok }) => ok) }]
  })
}

const waitWhile = async (
  condition: () => boolean,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> => {
  while (!signal.aborted && monotonicMs() < untilMs && condition()) await pause(everyMs, signal)
}

/**
 * Keeps a fault active while only some requests of an application fail, because Kubernetes takes
 * longer to exclude a lost replica than most faults last. An application that fails completely has
 * no replica to turn to, and is not kept down.
 */
export const waitForFailover = (
  measurement: Measurement,
  victims: readonly string[],
  limitEndMs: number,
  signal: AbortSignal,
): Promise<void> =>
  waitWhile(
    () => failing(measurement, victims).some(({ isPartly }) => isPartly),
    limitEndMs + recentMs,
    signal,
  )

/** Continues to measure after the revert until all applications answer. */
export const waitForAnswers = (
  measurement: Measurement,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> => waitWhile(() => failing(measurement, []).length > 0, untilMs, signal)
