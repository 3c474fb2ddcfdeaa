import type { Percentiles, ProbeResult } from '../report/drill-report.js'
import { nameOf, type Sample, type Series } from './samples.js'

/** Times of one fault on the monotonic clock. */
export interface Phases {
  /** Start of the baseline. */
  fromMs: number
  /** Start of the injection. Earlier failures do not belong to the fault. */
  brokenMs: number
  /** Start of the revert. Absent = nothing is reverted. */
  healedMs?: number
  toMs: number
}

/** A disturbance: from the first failure to the first of several successes in a row. */
export interface Window {
  fromMs: number
  /** Due time of the first success after the last failure. Absent = there was none. */
  toMs?: number
  /**
   * Time of the response to that success. A request that was due before the revert may succeed only
   * because of it.
   */
  answeredMs?: number
  failed: number
}

/** Number of successes in a row after which an outage is over. */
export const cleanRun = 5

const usable = (samples: readonly Sample[]): Sample[] =>
  samples.filter((sample) => sample.void === undefined)

/**
 * Groups failures into disturbances. The samples must be sorted by due time. Failures with fewer
 * than `cleanRun` successes between them belong to the same disturbance.
 */
export const windowsOf = (samples: readonly Sample[]): Window[] => {
  const windows: Window[] = []
  let open: (Window & { clean: number }) | undefined

  const close = (): void => {
    if (!open) return
    const { clean: _, ...window } = open
    windows.push(window)
    open = undefined
  }

  for (const { atMs, tookMs, ok } of usable(samples)) {
    if (!ok) {
      if (open) {
        open.failed++
        open.clean = 0
        delete open.toMs
        delete open.answeredMs
      } else {
        open = { fromMs: atMs, failed: 1, clean: 0 }
      }
    } else if (open) {
      open.toMs ??= atMs
      open.answeredMs ??= atMs + tookMs
      if (++open.clean >= cleanRun) close()
    }
  }

  close()
  return windows
}

/** The longest period without any success: from a failure to the next success. */
const longestRunMs = (samples: readonly Sample[], endMs: number): number => {
  let longest = 0
  let from: number | undefined
  for (const { atMs, ok } of usable(samples)) {
    if (!ok) {
      from ??= atMs
    } else if (from !== undefined) {
      longest = Math.max(longest, atMs - from)
      from = undefined
    }
  }

  return from === undefined ? longest : Math.max(longest, endMs - from)
}

/** Latency of successful requests; nearest rank. null without a success. */
export const percentilesOf = (samples: readonly Sample[]): Percentiles => {
  const sorted = usable(samples)
    .filter((one) => one.ok)
    .map((one) => one.tookMs)
    .sort((a, b) => a - b)
  const at = (share: number): number | null =>
    sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? null

  return { p50: at(0.5), p95: at(0.95), p99: at(0.99) }
}

const between = (samples: readonly Sample[], fromMs: number, toMs: number): Sample[] =>
  samples.filter((sample) => sample.atMs >= fromMs && sample.atMs < toMs)

const errorsOf = (samples: readonly Sample[]): Record<string, number> => {
  const errors: Record<string, number> = {}
  for (const { ok, why = 'unknown' } of samples) if (!ok) errors[why] = (errors[why] ?? 0) + 1
  return errors
}

const figuresOf = (
  samples: readonly Sample[],
  endMs: number,
): Pick<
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
> => {
  const good = usable(samples)
  const windows = windowsOf(good)
  const first = windows[0]
  const last = windows.at(-1)
  const { toMs: until, answeredMs: returned } = last ?? {}
  const failed = good.filter((one) => !one.ok).length

  return {
    longestMs: longestRunMs(good, endMs),
    spanMs: first ? (until ?? endMs) - first.fromMs : 0,
    count: windows.length,
    failed,
    total: good.length,
    ...(first
      ? {
          failedShare:
            failed / Math.max(failed, between(good, first.fromMs, until ?? endMs).length),
        }
      : {}),
    // A void sample within an outage changes nothing.
    voided: samples.filter(
      (sample) =>
        sample.void &&
        !windows.some(({ fromMs, toMs }) => sample.atMs >= fromMs && sample.atMs < (toMs ?? endMs)),
    ).length,
    errors: errorsOf(good),
    ...(returned === undefined ? {} : { returnedMs: returned }),
  }
}

/**
 * Time at which the effect of the fault itself ends: the revert, or the recovery of a service that
 * was down at that time. If a disturbance starts with requests that were running during the revert,
 * the revert caused it.
 */
const endOfFault = (samples: readonly Sample[], { brokenMs, healedMs, toMs }: Phases): number => {
  if (healedMs === undefined) return toMs

  const responseMs = percentilesOf(between(samples, brokenMs, healedMs)).p95 ?? 0
  const reaching = windowsOf(between(samples, brokenMs, toMs)).filter(
    (window) =>
      window.fromMs < healedMs &&
      (window.answeredMs === undefined || window.answeredMs >= healedMs),
  )

  const across = reaching.find((one) => one.fromMs < healedMs - responseMs)
  if (!across) return reaching[0]?.fromMs ?? healedMs

  // Includes one more sample, so that the recovery is visible.
  return across.toMs === undefined ? toMs : Math.max(healedMs, across.toMs + 0.001)
}

/**
 * Calculates the effect on one class. The first result covers the fault itself: failures from the
 * injection to the revert, or to the recovery of a service that was down at that time. A second
 * result, named `... (undo)`, contains failures that the revert caused.
 */
export const measure = (series: Series, phases: Phases, budgetMs?: number): ProbeResult[] => {
  const { intervalMs, ownDelayMs } = series
  const probe = nameOf(series)
  const samples = [...series.samples].sort((a, b) => a.atMs - b.atMs)
  const { fromMs, brokenMs, healedMs = phases.toMs, toMs } = phases
  const endMs = endOfFault(samples, phases)

  const latency = {
    before: percentilesOf(between(samples, fromMs, brokenMs)),
    during: percentilesOf(between(samples, brokenMs, healedMs)),
    after: percentilesOf(between(samples, healedMs, toMs)),
  }

  const common = {
    uncertaintyMs: intervalMs + ownDelayMs,
    ...(budgetMs === undefined ? {} : { budgetMs }),
  }

  // A failed request that was running when the fault started was affected by it.
  const struck = samples.filter(
    (sample) =>
      sample.atMs >= fromMs &&
      sample.atMs < brokenMs &&
      !sample.ok &&
      sample.atMs + sample.tookMs >= brokenMs,
  )

  const own: ProbeResult = {
    probe,
    ...figuresOf([...struck, ...between(samples, brokenMs, endMs)], endMs),
    latency,
    ...common,
  }

  const undo = figuresOf(between(samples, endMs, toMs), toMs)
  return undo.failed === 0
    ? [own]
    : [own, { probe: `${probe} (undo)`, ...undo, latency, ...common }]
}

/** The same class for clients with one retry: a request failed only if both attempts failed. */
export const afterOneRetry = (series: Series): Series => ({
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

const worstOf = (results: readonly ProbeResult[]): ProbeResult | undefined =>
  results.reduce<ProbeResult | undefined>(
    (worst, one) => (worst && (worst.spanMs > one.spanMs || one.total === 0) ? worst : one),
    undefined,
  )

/**
 * One row for each class, in the order of the series. New connections also have a row with one
 * retry. For a class with several machines, the worst machine that was not directly affected
 * counts.
 */
export const measureClasses = (
  all: readonly Series[],
  phases: Phases,
  options: MeasureOptions,
): ProbeResult[] =>
  byClass(all).flatMap(([probe, series]) => measureClass(probe, series, phases, options))

/** Like `measureClasses`, with an additional row for each machine of a class, without a limit. */
export const measureAll = (
  all: readonly Series[],
  phases: Phases,
  options: MeasureOptions,
): ProbeResult[] =>
  byClass(all).flatMap(([probe, series]) => [
    ...measureClass(probe, series, phases, options),
    ...(ofMachines(series) ? series.flatMap((one) => measure(one, phases)) : []),
  ])

const byClass = (all: readonly Series[]): [probe: string, series: Series[]][] => {
  const retried = all.flatMap((one) =>
    one.probe === 'new connection' ? [one, afterOneRetry(one)] : [one],
  )
  const classes = [...new Set(retried.map((one) => one.probe))]

  return classes.map((probe) => [probe, retried.filter((one) => one.probe === probe)])
}

const ofMachines = (series: readonly Series[]): boolean =>
  series.every((one) => one.server !== undefined)

const measureClass = (
  probe: string,
  series: readonly Series[],
  phases: Phases,
  { victims, budgets }: MeasureOptions,
): ProbeResult[] => {
  const budgetMs = budgets[probe.replace(/, IPv6$/, '')] ?? undefined
  if (!ofMachines(series)) {
    return series
      .filter((one) => one.server === undefined)
      .flatMap((one) => measure(one, phases, budgetMs))
  }

  const spared = series.filter((one) => !victims.includes(one.server ?? ''))
  // If all machines were affected, the fault was mostly in a program on them, and there is no other
  // machine to use.
  const felt = (spared.length > 0 ? spared : series).map((one) =>
    measure(withoutServer(one), phases, budgetMs),
  )
  const worst = [
    worstOf(felt.flatMap(([fault]) => (fault ? [fault] : []))),
    worstOf(felt.flatMap(([, undo]) => (undo ? [undo] : []))),
  ]

  return worst.filter((one) => one !== undefined)
}

/**
 * Of the series of one class, that with the longest outage. Machines that the fault affected
 * directly count only if no other sent requests.
 */
export const worstSeries = (
  series: readonly Series[],
  phases: Phases,
  victims: readonly string[],
): Series | undefined => {
  const sent = series.filter(({ samples }) => samples.length > 0)
  const spared = sent.filter(({ server = '' }) => !victims.includes(server))
  const outageMs = (one: Series): number =>
    measure(one, phases).reduce((sum, { spanMs }) => sum + spanMs, 0)

  return (spared.length > 0 ? spared : sent)
    .map(withoutServer)
    .toSorted((a, b) => outageMs(b) - outageMs(a))[0]
}
