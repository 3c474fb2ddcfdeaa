// Keeps track of what the running code is waiting for, so that a command can tell its user. Waits
// nest along the call chain, and nothing has to be passed down.

import { AsyncLocalStorage } from 'node:async_hooks'
import { withoutDurations } from './plain-line.js'

export interface WaitOptions {
  /**
   * Completes "waiting for ...", and names the object: `Node w1 to become ready`. A function can
   * follow the state. Users see the text, so it must hold no secret.
   */
  waitsFor: string | (() => string)
  /** The time limit, counted from the start of the wait. */
  withinMs: number | (() => number)
  /** Set if it names only a means, such as a script. Any wait around it or beside it says more. */
  isFallback?: boolean
}

interface Wait extends WaitOptions {
  startedMs: number
  inner: Set<Wait>
  /** The subjects that it has been reported with, without their durations. */
  reported: Set<string>
}

export interface WaitReport {
  waitsFor: string
  /** How long it has lasted. */
  ms: number
  /** null = no limit. */
  withinMs: number | null
}

/** Shorter waits are part of every healthy run. */
const quietMs = 8000
/** A subject that keeps changing is reported no more often than this. */
const minReportIntervalMs = 5000
const reminderMs = 30_000

const openWaits = new AsyncLocalStorage<Set<Wait>>()

/** Names what `work` waits for. `work` has to enforce the time limit itself. */
export const whileWaiting = async <T>(options: WaitOptions, work: () => Promise<T>): Promise<T> => {
  const siblings = openWaits.getStore()
  if (!siblings) return work()

  const wait: Wait = {
    ...options,
    startedMs: performance.now(),
    inner: new Set(),
    reported: new Set(),
  }
  siblings.add(wait)
  try {
    return await openWaits.run(wait.inner, work)
  } finally {
    siblings.delete(wait)
  }
}

/** Finds the innermost wait that has lasted. Of parallel ones, it follows the oldest. */
const findLastingWait = (waits: ReadonlySet<Wait>, nowMs: number): Wait | undefined => {
  const lasting = [...waits].filter(({ startedMs }) => nowMs - startedMs >= quietMs)
  const wait = lasting.find(({ isFallback }) => !isFallback) ?? lasting[0]
  const inner = wait && findLastingWait(wait.inner, nowMs)

  return inner && !inner.isFallback ? inner : wait
}

const toReport = ({ waitsFor, withinMs, startedMs }: Wait, nowMs: number): WaitReport => {
  const limitMs = typeof withinMs === 'function' ? withinMs() : withinMs
  return {
    waitsFor: typeof waitsFor === 'function' ? waitsFor() : waitsFor,
    ms: Math.round(nowMs - startedMs),
    withinMs: Number.isFinite(limitMs) ? Math.round(limitMs) : null,
  }
}

/**
 * Reports what `work` waits for: once a wait lasts, when it has a new subject, and as a
 * reminder. Reports undefined when it is over. A nested call takes over the waits of its own work.
 */
export const watchWaits = async <T>(
  onReport: (report: WaitReport | undefined) => void,
  work: () => Promise<T>,
): Promise<T> => {
  const waits = new Set<Wait>()
  let lastReport: WaitReport | undefined
  let lastWait: Wait | undefined
  let reportedAtMs = 0

  const isDue = (
    wait: Wait | undefined,
    report: WaitReport | undefined,
    nowMs: number,
  ): boolean => {
    if (!report || !lastReport) return report !== lastReport

    // A failing component often alternates between a few states.
    const isRepeated = wait === lastWait && wait?.reported.has(withoutDurations(report.waitsFor))
    const isSame = isRepeated || report.waitsFor === lastReport.waitsFor
    return nowMs - reportedAtMs >= (isSame ? reminderMs : minReportIntervalMs)
  }

  const update = (): void => {
    const nowMs = performance.now()
    const wait = findLastingWait(waits, nowMs)
    const report = wait && toReport(wait, nowMs)
    if (!isDue(wait, report, nowMs)) return

    if (report) wait.reported.add(withoutDurations(report.waitsFor))
    lastWait = wait
    lastReport = report
    reportedAtMs = nowMs
    onReport(report)
  }

  const timer = setInterval(update, 1000).unref()
  try {
    return await openWaits.run(waits, work)
  } finally {
    clearInterval(timer)
    if (lastReport) onReport(undefined)
  }
}
