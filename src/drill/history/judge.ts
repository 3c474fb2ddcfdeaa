import { checkChain } from './checks/chain.js'
import { checkOnce, checkRefused } from './checks/explained.js'
import { checkFresh } from './checks/fresh.js'
import { checkContent, checkHashes, checkMonotone } from './checks/monotone.js'
import { checkPresent } from './checks/present.js'
import { checkRegister } from './checks/register.js'
import { byWatcher, checkComplete, checkOrdered } from './checks/watch.js'
import { committedOf, isChangeEvent, isWrite } from './committed.js'
import type { History, HistoryCounts, PropertyVerdict, Verdict } from './types.js'
import { writersOf } from './writers.js'

export interface EvaluateOptions {
  /**
   * Time limit for the search that is necessary without revisions, in milliseconds. After it, the
   * result is `unknown`. Default 20,000.
   */
  budgetMs?: number
  /** Clock, milliseconds. */
  now?: () => number
}

const countRecords = (history: History): HistoryCounts => {
  const { operations, watches } = history
  const countOutcome = (outcome: string): number =>
    operations.filter((op) => op.outcome === outcome).length

  return {
    operations: operations.length,
    ok: countOutcome('ok'),
    failed: countOutcome('failed'),
    unknown: countOutcome('unknown'),
    acknowledgedWrites: operations.filter((op) => op.outcome === 'ok' && isWrite(op)).length,
    keys: new Set(operations.filter((op) => op.kind !== 'list').map((op) => op.key)).size,
    watchEvents: watches.filter(isChangeEvent).length,
    resumed: watches.filter((watch) => watch.type === 'resumed').length,
    relisted: watches.filter((watch) => watch.type === 'relisted').length,
  }
}

const combineVerdicts = (properties: readonly PropertyVerdict[]): Verdict['verdict'] => {
  if (properties.some(({ verdict }) => verdict === 'violated')) return 'violated'
  if (properties.some(({ verdict }) => verdict === 'unknown')) return 'unknown'
  return 'valid'
}

/**
 * Checks a recorded history for consistency. Each property is valid, violated (with a minimal
 * example) or unknown. Never throws.
 *
 * The history must meet these requirements: times are milliseconds on one monotonic clock; no key
 * existed before the first operation; values are unique per key; the outcome is `failed` only if
 * there was certainly no effect; final states were read after the last operation.
 *
 * Takes O(n log n) with revisions. Keys whose responses have none need a search, which `budgetMs`
 * limits. The same history gives the same result, except for `tookMs` and an exceeded time limit.
 */
export const evaluateHistory = (
  history: History,
  { budgetMs = 20_000, now = () => performance.now() }: EvaluateOptions = {},
): Verdict => {
  const startedMs = now()
  const committed = committedOf(history)
  const writers = writersOf(history.operations)
  const watchers = byWatcher(history.watches)
  const { operations } = history

  const properties = [
    checkPresent(history, writers),
    checkRefused(history, writers),
    checkOnce(committed, writers),
    checkChain(operations, committed, writers),
    checkMonotone(operations, committed, writers),
    checkContent(committed),
    checkFresh(history, committed, writers),
    checkOrdered(watchers),
    checkComplete(watchers, committed, writers),
    checkRegister(operations, committed, {
      expired: () => now() - startedMs > budgetMs,
      shrinkExpired: () => now() - startedMs > budgetMs * 1.5,
    }),
    checkHashes(history.hashes),
  ]

  return {
    verdict: combineVerdicts(properties),
    properties,
    counts: countRecords(history),
    tookMs: now() - startedMs,
  }
}
