// Calculates outages and latencies from request results (samples). A series has the samples of one
// client class, such as "new connection". A sample's time is when its request was due. Void
// samples, taken while the load client itself had stalled, are ignored.

import type { Percentiles, ProbeResult } from '../report/drill-report.js'
import { formatSeriesName, type Sample, type Series } from './samples.js'

/** Times of one fault on the monotonic clock. */
export interface PhaseTimes {
  /** Start of the baseline. */
  fromMs: number
  /** Start of the injection. Earlier failures do not belong to the fault. */
  brokenMs: number
  /** Start of the revert. Absent = nothing is reverted. */
  healedMs?: number
  toMs: number
}

/** An outage: from the first failure to the first of several successes in a row. */
export interface OutageWindow {
  fromMs: number
  /** Due time of the first success after the last failure. Absent = there was none. */
  toMs?: number
  /**
   * Time of the response to that success. A request that was due before the revert may succeed only
   * because of it.
   */
  respondedMs?: number
  failed: number
}

/** Number of successes in a row after which an outage is over. */
export const successesToRecover = 5

const withoutVoid = (samples: readonly Sample[]): Sample[] =>
  samples.filter((sample) => sample.void === undefined)

/**
 * Groups failures into outages. The samples must be sorted by due time. Failures with fewer
 * than `successesToRecover` successes between them belong to the same outage.
 */
export const findOutageWindows = (samples: readonly Sample[]): OutageWindow[] => {
  const windows: OutageWindow[] = []
  let openWindow: (OutageWindow & { successes: number }) | undefined

  const closeWindow = (): void => {
    if (!openWindow) return
    const { successes: _, ...window } = openWindow
    windows.push(window)
    openWindow = undefined
  }

  for (const { atMs, tookMs, ok } of withoutVoid(samples)) {
    if (!ok) {
      if (openWindow) {
        openWindow.failed++
        openWindow.successes = 0
        delete openWindow.toMs
        delete openWindow.respondedMs
      } else {
        openWindow = { fromMs: atMs, failed: 1, successes: 0 }
      }
    } else if (openWindow) {
      openWindow.toMs ??= atMs
      openWindow.respondedMs ??= atMs + tookMs
      if (++openWindow.successes >= successesToRecover) closeWindow()
    }
  }

  closeWindow()
  return windows
}

/** The longest period without any success: from a failure to the next success. */
const getLongestFailureRunMs = (samples: readonly Sample[], endMs: number): number => {
  let longestMs = 0
  let failingSinceMs: number | undefined
  for (const { atMs, ok } of withoutVoid(samples)) {
    if (!ok) {
      failingSinceMs ??= atMs
    } else if (failingSinceMs !== undefined) {
      longestMs = Math.max(longestMs, atMs - failingSinceMs)
      failingSinceMs = undefined
    }
  }

  return failingSinceMs === undefined ? longestMs : Math.max(longestMs, endMs - failingSinceMs)
}

/** Latency of successful requests; nearest rank. null without a success. */
export const getLatencyPercentiles = (samples: readonly Sample[]): Percentiles => {
  const latencies = withoutVoid(samples)
    .filter((sample) => sample.ok)
    .map((sample) => sample.tookMs)
    .sort((a, b) => a - b)
  const getPercentile = (share: number): number | null =>
    latencies[Math.max(0, Math.ceil(latencies.length * share) - 1)] ?? null

  return { p50: getPercentile(0.5), p95: getPercentile(0.95), p99: getPercentile(0.99) }
}

const selectBetween = (samples: readonly Sample[], fromMs: number, toMs: number): Sample[] =>
  samples.filter((sample) => sample.atMs >= fromMs && sample.atMs < toMs)

const countErrors = (samples: readonly Sample[]): Record<string, number> => {
  const errors: Record<string, number> = {}
  for (const { ok, why: reason = 'unknown' } of samples) {
    if (!ok) errors[reason] = (errors[reason] ?? 0) + 1
  }
  return errors
}

type OutageSummary = Pick<
  ProbeResult,
  | 'longestMs'
  | 'spanMs'
  | 'count'
  | 'failed'
  | 'total'
  | 'voided'
  | 'errors'
  | 'returnedMs'
  | 'failedShare'
>

const summarizeOutages = (samples: readonly Sample[], endMs: number): OutageSummary => {
  const validSamples = withoutVoid(samples)
  const windows = findOutageWindows(validSamples)
  const first = windows[0]
  const last = windows.at(-1)
  const { toMs: recoveredMs, respondedMs: returnedMs } = last ?? {}
  const outageEndMs = recoveredMs ?? endMs
  const failed = validSamples.filter((sample) => !sample.ok).length
  const requestsInOutage = first ? selectBetween(validSamples, first.fromMs, outageEndMs).length : 0

  const isInOutage = ({ atMs }: Sample): boolean =>
    windows.some(({ fromMs, toMs }) => atMs >= fromMs && atMs < (toMs ?? endMs))

  return {
    longestMs: getLongestFailureRunMs(validSamples, endMs),
    spanMs: first ? outageEndMs - first.fromMs : 0,
    count: windows.length,
    failed,
    total: validSamples.length,
    ...(first ? { failedShare: failed / Math.max(failed, requestsInOutage) } : {}),
    // Void samples within an outage do not affect its length, so they are not counted.
    voided: samples.filter((sample) => sample.void && !isInOutage(sample)).length,
    errors: countErrors(validSamples),
    ...(returnedMs === undefined ? {} : { returnedMs }),
  }
}

/**
 * Time at which the effect of the fault itself ends: the revert, or the recovery of a service that
 * was down at that time. If an outage starts with requests that were running during the revert,
 * the revert caused it.
 */
const findFaultEndMs = (
  samples: readonly Sample[],
  { brokenMs, healedMs, toMs }: PhaseTimes,
): number => {
  if (healedMs === undefined) return toMs

  const responseMs = getLatencyPercentiles(selectBetween(samples, brokenMs, healedMs)).p95 ?? 0
  const windowsAtRevert = findOutageWindows(selectBetween(samples, brokenMs, toMs)).filter(
    (window) =>
      window.fromMs < healedMs &&
      (window.respondedMs === undefined || window.respondedMs >= healedMs),
  )

  const [first] = windowsAtRevert
  if (!first) return healedMs
  if (first.fromMs >= healedMs - responseMs) return first.fromMs

  // With slow responses, another outage can begin before the revert. The last one ends the effect.
  const recoveredMs = windowsAtRevert.at(-1)?.toMs

  // Includes one more sample, so that the recovery is visible.
  return recoveredMs === undefined ? toMs : Math.max(healedMs, recoveredMs + 0.001)
}

/**
 * Calculates the effect on one class. The first result covers the fault itself: failures from the
 * injection to the revert, or to the recovery of a service that was down at that time. A second
 * result, named `... (undo)`, contains failures that the revert caused.
 */
export const measureSeries = (
  series: Series,
  phases: PhaseTimes,
  budgetMs?: number,
): ProbeResult[] => {
  const { intervalMs, ownDelayMs } = series
  const probe = formatSeriesName(series)
  const samples = [...series.samples].sort((a, b) => a.atMs - b.atMs)
  const { fromMs, brokenMs, healedMs = phases.toMs, toMs } = phases
  const endMs = findFaultEndMs(samples, phases)

  const latency = {
    before: getLatencyPercentiles(selectBetween(samples, fromMs, brokenMs)),
    during: getLatencyPercentiles(selectBetween(samples, brokenMs, healedMs)),
    after: getLatencyPercentiles(selectBetween(samples, healedMs, toMs)),
  }

  const common = {
    uncertaintyMs: intervalMs + ownDelayMs,
    ...(budgetMs === undefined ? {} : { budgetMs }),
  }

  // A failed request that was running when the fault started was affected by it.
  const interruptedSamples = samples.filter(
    (sample) =>
      sample.atMs >= fromMs &&
      sample.atMs < brokenMs &&
      !sample.ok &&
      sample.atMs + sample.tookMs >= brokenMs,
  )

  const faultResult: ProbeResult = {
    probe,
    ...summarizeOutages([...interruptedSamples, ...selectBetween(samples, brokenMs, endMs)], endMs),
    latency,
    ...common,
  }

  const revertResult = summarizeOutages(selectBetween(samples, endMs, toMs), toMs)
  if (revertResult.failed === 0) return [faultResult]

  return [faultResult, { probe: `${probe} (undo)`, ...revertResult, latency, ...common }]
}

/** The same class for clients with one retry: a request failed only if both attempts failed. */
export const withOneRetry = (series: Series): Series => ({
  ...series,
  probe: `${series.probe}, one retry`,
  samples: series.samples.map((sample) =>
    sample.ok || sample.retryOk !== true ? sample : { ...sample, ok: true },
  ),
})

export interface MeasureOptions {
  /**
   * Machines that the fault affected directly. Requests to or from them show the fault itself, not
   * its effect on users.
   */
  victims: readonly string[]
  /** Limits by class. */
  budgets: Readonly<Record<string, number | null>>
}

const withoutServer = ({ server: _, ...series }: Series): Series => series

const findWorstResult = (results: readonly ProbeResult[]): ProbeResult | undefined => {
  let worst: ProbeResult | undefined
  for (const result of results) {
    if (worst && (worst.spanMs > result.spanMs || result.total === 0)) continue
    worst = result
  }

  return worst
}

/**
 * One row for each class, in the order of the series. New connections also have a row with one
 * retry. For a class with several machines, the worst machine that was not directly affected
 * counts.
 */
export const measureClasses = (
  allSeries: readonly Series[],
  phases: PhaseTimes,
  options: MeasureOptions,
): ProbeResult[] =>
  groupByClass(allSeries).flatMap(([probe, series]) => measureClass(probe, series, phases, options))

/** Like `measureClasses`, with an additional row for each machine of a class, without a limit. */
export const measureClassesAndMachines = (
  allSeries: readonly Series[],
  phases: PhaseTimes,
  options: MeasureOptions,
): ProbeResult[] =>
  groupByClass(allSeries).flatMap(([probe, series]) => [
    ...measureClass(probe, series, phases, options),
    ...(isPerMachine(series)
      ? series.flatMap((machineSeries) => measureSeries(machineSeries, phases))
      : []),
  ])

const groupByClass = (allSeries: readonly Series[]): [probe: string, series: Series[]][] => {
  const withRetries = allSeries.flatMap((series) =>
    series.probe === 'new connection' ? [series, withOneRetry(series)] : [series],
  )
  const classes = [...new Set(withRetries.map((series) => series.probe))]

  return classes.map((probe) => [probe, withRetries.filter((series) => series.probe === probe)])
}

const isPerMachine = (series: readonly Series[]): boolean =>
  series.every(({ server }) => server !== undefined)

const measureClass = (
  probe: string,
  series: readonly Series[],
  phases: PhaseTimes,
  { victims, budgets }: MeasureOptions,
): ProbeResult[] => {
  const budgetMs = budgets[probe.replace(/, IPv6$/, '')] ?? undefined
  if (!isPerMachine(series)) {
    return series
      .filter(({ server }) => server === undefined)
      .flatMap((classSeries) => measureSeries(classSeries, phases, budgetMs))
  }

  const unaffectedSeries = series.filter(({ server }) => !victims.includes(server ?? ''))
  // If all machines were affected, the fault was usually in a component on them, and there is no
  // other machine to use.
  const relevantSeries = unaffectedSeries.length > 0 ? unaffectedSeries : series

  const faultResults: ProbeResult[] = []
  const revertResults: ProbeResult[] = []
  for (const machineSeries of relevantSeries) {
    const [faultResult, revertResult] = measureSeries(
      withoutServer(machineSeries),
      phases,
      budgetMs,
    )
    if (faultResult) faultResults.push(faultResult)
    if (revertResult) revertResults.push(revertResult)
  }

  return [findWorstResult(faultResults), findWorstResult(revertResults)].filter(
    (result) => result !== undefined,
  )
}

/**
 * Finds the series of a class with the longest outage. Machines that the fault affected
 * directly count only if no other sent requests.
 */
export const findWorstSeries = (
  series: readonly Series[],
  phases: PhaseTimes,
  victims: readonly string[],
): Series | undefined => {
  const activeSeries = series.filter(({ samples }) => samples.length > 0)
  const unaffectedSeries = activeSeries.filter(({ server = '' }) => !victims.includes(server))
  const getOutageMs = (candidate: Series): number =>
    measureSeries(candidate, phases).reduce((sum, { spanMs }) => sum + spanMs, 0)

  return (unaffectedSeries.length > 0 ? unaffectedSeries : activeSeries)
    .map(withoutServer)
    .toSorted((a, b) => getOutageMs(b) - getOutageMs(a))[0]
}
