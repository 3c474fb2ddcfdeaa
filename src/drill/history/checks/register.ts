// Checks that the recorded operations on each key are linearizable. Keys that etcd revisions do not
// already order go to the search in linearize.ts.

import type { CommittedHistory } from '../committed.js'
import { operationInWords } from '../describe.js'
import { Findings, plainPlural } from '../findings.js'
import type { Operation, PropertyVerdict } from '../types.js'
import { type RegisterOperation, searchLinearization } from './linearize.js'
import { shrinkCounterexample } from './shrink.js'

interface SearchOperation extends RegisterOperation {
  operation: Operation
}

/**
 * Revisions already give the operations of a key an order, which the other properties check. A
 * search is necessary only if a response had no revision.
 */
const isOrderedByRevision = (ops: readonly Operation[]): boolean =>
  ops.every(
    (op) =>
      op.outcome !== 'ok' ||
      (op.revision !== undefined && op.expectedValue === undefined && op.observedValue !== null),
  )

/** The value that a write requires: null if the key must be absent, undefined if any will do. */
const getExpectedValue = (
  op: Operation,
  valuesByRevision: ReadonlyMap<number, string | null | undefined>,
): string | null | undefined => {
  if (op.kind === 'create') return null
  if (op.expectedRevision === undefined) return op.expectedValue ?? undefined
  return op.expectedValue ?? valuesByRevision.get(op.expectedRevision)
}

/** Converts the operations on one key for the search, which represents values as integers. */
const toSearchOperations = (
  ops: readonly Operation[],
  committed: CommittedHistory,
): SearchOperation[] => {
  const numbers = new Map<string, number>()

  const encodeValue = (value: string | null): number => {
    if (value === null) return 0

    let number = numbers.get(value)
    if (number === undefined) {
      number = numbers.size + 1
      numbers.set(value, number)
    }

    return number
  }

  const key = ops[0]?.key ?? ''
  const versions = committed.keys.get(key) ?? []
  const valuesByRevision = new Map(versions.map(({ revision, value }) => [revision, value]))
  const searchOps: SearchOperation[] = []

  for (const op of ops) {
    const span = {
      startMs: op.startMs,
      endMs: op.outcome === 'ok' ? op.endMs : Number.POSITIVE_INFINITY,
      operation: op,
    }

    if (op.kind === 'read') {
      if (op.outcome === 'ok' && op.observedValue !== undefined && !op.mayLag) {
        searchOps.push({ ...span, requires: encodeValue(op.observedValue) })
      }
      continue
    }

    if (op.outcome === 'failed') continue

    if (op.kind === 'delete') {
      searchOps.push({ ...span, writes: 0 })
    } else if (op.value !== undefined) {
      const expected = getExpectedValue(op, valuesByRevision)
      searchOps.push({
        ...span,
        writes: encodeValue(op.value),
        ...(expected === undefined ? {} : { requires: encodeValue(expected) }),
      })
    }
  }

  return searchOps
}

/**
 * Checks every key as an independent register that is initially absent: one order of its operations
 * must explain all responses.
 */
export const checkRegister = (
  operations: readonly Operation[],
  committed: CommittedHistory,
  budget: { expired: () => boolean; shrinkExpired: () => boolean },
): PropertyVerdict => {
  const findings = new Findings('register-linearizable')
  const operationsByKey = new Map<string, Operation[]>()
  for (const op of operations) {
    if (op.kind === 'list') continue
    const keyOperations = operationsByKey.get(op.key)
    if (keyOperations) keyOperations.push(op)
    else operationsByKey.set(op.key, [op])
  }

  let orderedKeys = 0
  let searchedKeys = 0
  let firstUnfinished: { key: string; count: number } | undefined
  let unfinishedKeys = 0

  for (const [key, ops] of operationsByKey) {
    const successCount = ops.filter((op) => op.outcome === 'ok').length
    if (successCount === 0) continue

    findings.checked += successCount
    if (isOrderedByRevision(ops)) {
      orderedKeys++
      continue
    }

    const searchOps = toSearchOperations(ops, committed)
    const result = budget.expired()
      ? 'out-of-budget'
      : searchLinearization(searchOps, budget.expired)
    if (result === 'out-of-budget') {
      unfinishedKeys++
      firstUnfinished ??= { key, count: searchOps.length }
      continue
    }

    searchedKeys++
    if (result === 'yes') continue

    // Further keys only increase the count. One minimal example is sufficient.
    const counterexample =
      findings.violations === 0
        ? shrinkCounterexample(searchOps, budget.shrinkExpired).map(({ operation }) => operation)
        : ops

    findings.violated(
      () =>
        `No order explains these ${counterexample.length} operations on ${key}: ${counterexample.map(operationInWords).join('; ')}.`,
      counterexample,
    )
  }

  const summary = `${plainPlural(operationsByKey.size, 'key')}: ${orderedKeys} ordered by revision, ${searchedKeys} by search`
  if (firstUnfinished) {
    return findings.close(
      summary,
      `out of time with ${plainPlural(unfinishedKeys, 'key')} left, first ${firstUnfinished.key} with ${firstUnfinished.count} operations`,
    )
  }

  return findings.close(summary, findings.checked === 0 ? 'no operation was answered' : undefined)
}
