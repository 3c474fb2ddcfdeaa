import { checkChain } from './checks/chain.js'
import { checkOnce, checkRefused } from './checks/explained.js'
import { checkFresh } from './checks/fresh.js'
import { checkContent, checkHashes, checkMonotone } from './checks/monotone.js'
import { checkPresent } from './checks/present.js'
import { checkRegister } from './checks/register.js'
import { byWatcher, checkComplete, checkOrdered } from './checks/watch.js'
import { committedOf, isWrite } from './committed.js'
import type { History, HistoryCounts, Verdict } from './types.js'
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

const countsOf = (history: History): HistoryCounts => {
  const { operations, watches } = history
  const having = (outcome: string): number =>
    operations.filter((op) => op.outcome === outcome).length

  return {
    operations: operations.length,
    ok: having('ok'),
    failed: having('failed'),
    unknown: having('unknown'),
    acknowledgedWrites: operations.filter((op) => op.outcome === 'ok' && isWrite(op)).length,
    keys: new Set(operations.filter((op) => op.kind !== 'list').map((op) => op.key)).size,
    watchEvents: watches.filter(
      (watch) => watch.type === 'added' || watch.type === 'modified' || watch.type === 'deleted',
    ).length,
    resumed: watches.filter((watch) => watch.type === 'resumed').length,
    relisted: watches.filter((watch) => watch.type === 'relisted').length,
  }
}

/**
 * Checks a recorded history. Requirements: times in milliseconds on one monotonic clock; keys that
 * did not exist before the first operation; values unique per key; the outcome `failed` only if
 * there was certainly no effect; final states read after the last operation. Returns valid,
 * violated (with a minimal example) or unknown for each property. Takes O(n log n) with revisions,
 * and a search limited by `budgetMs` for keys whose responses have none. Never throws. The same
 * history gives the same result, except for `tookMs` and an exceeded time limit.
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

  const any = (verdict: string): boolean =>
    properties.some((property) => property.verdict === verdict)

  return {
    verdict: any('violated') ? 'violated' : any('unknown') ? 'unknown' : 'valid',
    properties,
    counts: countsOf(history),
    tookMs: now() - startedMs,
  }
}
