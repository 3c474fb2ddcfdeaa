import { checkAcknowledgedWritesPresent } from './checks/acknowledged-writes.js'
import { checkChain } from './checks/compare-and-swap.js'
import { checkReadsFresh } from './checks/fresh-reads.js'
import { checkRegister } from './checks/register.js'
import {
  checkHashes,
  checkOneContentPerRevision,
  checkRevisionsMonotone,
} from './checks/revisions.js'
import { checkRefusedWritesAbsent, checkWritesAppliedOnce } from './checks/value-origin.js'
import { checkWatchComplete, checkWatchOrdered, groupByWatcher } from './checks/watch.js'
import { buildCommittedHistory, isChangeEvent, isWrite } from './committed.js'
import type { History, HistoryCounts, PropertyVerdict, Verdict } from './types.js'
import { indexWrites } from './write-index.js'

export interface EvaluateOptions {
  /**
   * Time limit for the search that is necessary without revisions, in milliseconds. After it, the
   * result is `unknown`. Default 20,000.
   */
  budgetMs?: number
  /** False omits the property `hashes-equal`, for a history without access to etcd. */
  comparesHashes?: boolean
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
  { budgetMs = 20_000, comparesHashes = true, now = () => performance.now() }: EvaluateOptions = {},
): Verdict => {
  const startedMs = now()
  const committed = buildCommittedHistory(history)
  const writesByKey = indexWrites(history.operations)
  const watchers = groupByWatcher(history.watches)
  const { operations } = history

  const properties = [
    checkAcknowledgedWritesPresent(history, writesByKey),
    checkRefusedWritesAbsent(history, writesByKey),
    checkWritesAppliedOnce(committed, writesByKey),
    checkChain(operations, committed, writesByKey),
    checkRevisionsMonotone(operations, committed, writesByKey),
    checkOneContentPerRevision(committed),
    checkReadsFresh(history, committed, writesByKey),
    checkWatchOrdered(watchers),
    checkWatchComplete(watchers, committed, writesByKey),
    checkRegister(operations, committed, {
      expired: () => now() - startedMs > budgetMs,
      shrinkExpired: () => now() - startedMs > budgetMs * 1.5,
    }),
    ...(comparesHashes ? [checkHashes(history.hashes)] : []),
  ]

  return {
    verdict: combineVerdicts(properties),
    properties,
    counts: countRecords(history),
    tookMs: now() - startedMs,
  }
}
