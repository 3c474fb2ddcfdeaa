import { monotonicMs } from '../base/clock.js'
import { controllersTakeoverMs, nodeNotReadyMs } from '../config/outage/components.js'
import type { MachineSpec, Role } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import type { DrillEnvironment } from './environment.js'
import type { Measurement } from './probes/measurement.js'
import type { FaultRecord } from './record.js'
import { dependsOnMachines } from './report/application-causes.js'
import { waitWhile } from './wait-while.js'

/**
 * Time from a node becoming NotReady until the Service rules of all other nodes exclude it: pod
 * status, EndpointSlices and kube-proxy are updated in turn.
 */
const endpointPropagationMs = 5000
/** Covers about fifteen requests, which rarely all succeed while one replica of three is lost. */
const recentWindowMs = 3500

/**
 * The time until Services exclude the pods of a lost node. Any control plane can take the leader of
 * the controllers with it, and a new leader starts the node's grace period again.
 */
export const getPodExclusionMs = (timing: Timing, losesControlPlane: boolean): number => {
  const takeoverMs = losesControlPlane ? controllersTakeoverMs(timing).highMs : 0
  return takeoverMs + nodeNotReadyMs(timing).highMs + endpointPropagationMs
}

/**
 * The longest application outage that a fault may cause, unless the user gives a limit. It is at
 * least the API outage, because the application may need the API. If the victims may run its pods,
 * it also covers the time until Services exclude them. `losesReplica`: they are known to.
 */
export const getApplicationLimitMs = (
  { cluster, timing }: Pick<DrillEnvironment, 'cluster' | 'timing'>,
  victims: readonly MachineSpec[],
  predictedMs: number | null,
  losesReplica: boolean,
): number => {
  const affectsRole = (role: Role): boolean => victims.some(({ roles }) => roles.includes(role))

  // With only a kubeconfig, nothing is predicted, and any node may run DNS or an ingress controller.
  const affectsPods = losesReplica || affectsRole('worker') || cluster.observed?.apiOnly
  const podExclusionMs = affectsPods ? getPodExclusionMs(timing, affectsRole('control-plane')) : 0

  return Math.max(predictedMs ?? 0, podExclusionMs)
}

interface Outage {
  url: string
  isPartial: boolean
}

/**
 * Lists one outage for each application with a recently failed request. An outage is partial if
 * other requests succeeded. Requests sent from the victims do not count.
 */
const listOutages = (measurement: Measurement, victims: readonly string[]): Outage[] => {
  const nowMs = monotonicMs()
  const recentSeries = measurement
    .series(nowMs - recentWindowMs, nowMs)
    .filter(({ application, server = '' }) => application && !victims.includes(server))
  const urls = new Set(recentSeries.map(({ probe }) => probe))

  const outages: Outage[] = []
  for (const url of urls) {
    const samples = recentSeries
      .filter((series) => series.probe === url)
      .flatMap((series) => series.samples)
    const validSamples = samples.filter((sample) => !sample.void)

    if (samples.length === 0) {
      // The results of probe pods arrive late if the fault interrupts the way to their logs.
      outages.push({ url, isPartial: true })
    } else if (validSamples.some(({ ok }) => !ok)) {
      outages.push({ url, isPartial: validSamples.some(({ ok }) => ok) })
    }
  }

  return outages
}

/** How long a fault stays active at most, so that an outage of `limitMs` is seen to end. */
export const getFailoverWaitMs = (limitMs: number): number => limitMs + recentWindowMs

/**
 * Keeps a fault active while only some requests of an application fail, because Kubernetes takes
 * longer to exclude a lost replica than most faults last.
 */
export const waitForFailover = (
  measurement: Measurement,
  victims: readonly string[],
  untilMs: number,
  signal: AbortSignal,
): Promise<void> =>
  waitWhile(
    'Services to exclude the lost replicas',
    () => listOutages(measurement, victims).some(({ isPartial }) => isPartial),
    untilMs,
    signal,
  )

/**
 * Keeps lost nodes away while requests of an application fail, also beyond its limit, so that the
 * report has the true length of a slow failover. An application that was only on these nodes gets
 * no more than its limit: it is down, and its users are waiting.
 */
export const waitForSlowFailover = (
  measurement: Measurement,
  { victims, applications }: Pick<FaultRecord, 'victims' | 'applications'>,
  { lostMs, untilMs }: { lostMs: number; untilMs: number },
  signal: AbortSignal,
): Promise<void> => {
  const { facts = [], limitMs = 0 } = applications ?? {}
  const strandedUrls = facts
    .filter((application) => dependsOnMachines(application, victims))
    .map(({ url }) => url)

  const mayRecover = ({ url, isPartial }: Outage): boolean =>
    isPartial || !strandedUrls.includes(url) || monotonicMs() < lostMs + getFailoverWaitMs(limitMs)

  return waitWhile(
    'the probed applications to fail over',
    () => listOutages(measurement, victims).some(mayRecover),
    untilMs,
    signal,
  )
}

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
