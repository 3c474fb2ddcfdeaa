// Measures the outage of every client to its end, so that no limit passes untested.

import { monotonicMs } from '../base/clock.js'
import { selectClientSeries } from './evaluate-clients.js'
import { maxResultDelayMs } from './probes/clients/protocol.js'
import type { Measurement } from './probes/measurement.js'
import type { Sample, Series } from './probes/samples.js'
import type { FaultRecord } from './record.js'
import { waitWhile } from './wait-while.js'

/** The clients whose servers are pods. */
const podClients: readonly string[] = [
  'DNS',
  'pod to Service to pod',
  'pod to Service to pod, IPv6',
]

const isFailure = (sample: Sample): boolean => !sample.ok && !sample.void

/** The clients with a limit, except the main one: the fault's prediction says how long it needs. */
const listOtherLimits = ({
  limits = {},
  planned,
}: Pick<FaultRecord, 'limits' | 'planned'>): [string, number][] =>
  Object.entries(limits).flatMap(([client, { ms }]): [string, number][] =>
    ms === null || client === planned.predicted.probe ? [] : [[client, ms]],
  )

/** How much longer than planned a fault stays active at most, because of `waitForClientFailover`. */
export const getMaxClientWaitMs = (record: Pick<FaultRecord, 'limits' | 'planned'>): number =>
  record.planned.predicted.repeats ? 0 : Math.max(0, ...listOtherLimits(record).map(([, ms]) => ms))

/** Whether a client has failed recently, and may still recover within its limit. */
const isFailingOver = (series: readonly Series[], limitMs: number, nowMs: number): boolean => {
  const isRecent = ({ atMs }: Sample): boolean => atMs >= nowMs - maxResultDelayMs
  const recentSamples = series.flatMap(({ samples }) => samples.filter(isRecent))

  // If no request reaches a pod, no replica is left. Waiting would only hurt the cluster's users.
  const hasNoReplica =
    series.some(({ probe }) => podClients.includes(probe)) &&
    recentSamples.length > 0 &&
    recentSamples.every(isFailure)
  if (hasNoReplica) return false

  return series.some(({ samples, intervalMs, ownDelayMs }) => {
    const failures = samples.filter(isFailure)
    const [first, last] = [failures[0], failures.at(-1)]
    if (!first || !last) return false

    // The results of probe pods arrive late if the fault interrupts the way to their logs.
    const mayStillFail = isRecent(last) || recentSamples.length === 0
    return mayStillFail && last.atMs - first.atMs <= limitMs + intervalMs + ownDelayMs
  })
}

/** Whether the main client is so far over its limit that the others cannot change the verdict. */
const hasMainClientFailed = (record: FaultRecord, allSeries: readonly Series[]): boolean => {
  const { probe, outages = 1 } = record.planned.predicted
  const limitMs = record.limits[probe]?.ms ?? null
  if (limitMs === null || outages > 1) return false

  return selectClientSeries(record, probe, allSeries).some(({ samples }) => {
    const times = samples.filter(isFailure).map(({ atMs }) => atMs)
    return (times.at(-1) ?? 0) - (times[0] ?? 0) > limitMs + maxResultDelayMs
  })
}

/** Keeps a fault active until each client has recovered, or has exceeded its limit. */
export const waitForClientFailover = (
  measurement: Measurement,
  record: FaultRecord,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> => {
  const isAnyFailingOver = (): boolean => {
    const nowMs = monotonicMs()
    const allSeries = measurement.series(record.moments.brokenMs ?? nowMs, nowMs)

    if (hasMainClientFailed(record, allSeries)) return false

    return listOtherLimits(record).some(([client, limitMs]) =>
      isFailingOver(selectClientSeries(record, client, allSeries), limitMs, nowMs),
    )
  }

  return waitWhile('the other clients to fail over', isAnyFailingOver, untilMs, signal)
}

/** Continues to measure after the revert, until the latest request of each client has succeeded. */
export const waitForClientRecovery = (
  measurement: Measurement,
  record: FaultRecord,
  untilMs: number,
  signal: AbortSignal,
): Promise<void> => {
  const clients = record.planned.control ? [] : Object.keys(record.limits)

  const isAnyFailing = (): boolean => {
    const nowMs = monotonicMs()
    const allSeries = measurement.series(record.moments.brokenMs ?? nowMs, nowMs)

    return clients
      .flatMap((client) => selectClientSeries(record, client, allSeries))
      .some(({ samples }) => samples.findLast((sample) => !sample.void)?.ok === false)
  }

  return waitWhile('every client to be served again', isAnyFailing, untilMs, signal)
}
