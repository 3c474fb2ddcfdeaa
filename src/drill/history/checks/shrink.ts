// Reduces a history that is not linearizable to a counterexample that is short enough to read. As
// in linearize.ts, values are integers, and 0 means that the key does not exist.

import { type RegisterOperation, searchLinearization } from './linearize.js'

/** Removes operations that require a value which no remaining operation writes. */
const withoutUnsatisfiable = <T extends RegisterOperation>(ops: readonly T[]): T[] => {
  let remainingOps = [...ops]
  for (;;) {
    const writtenValues = new Set(remainingOps.map((op) => op.writes))
    const satisfiableOps = remainingOps.filter(
      (op) => op.requires === undefined || op.requires === 0 || writtenValues.has(op.requires),
    )
    if (satisfiableOps.length === remainingOps.length) return satisfiableOps

    remainingOps = satisfiableOps
  }
}

/** The history at `atMs`: operations that were open then have no response. */
const truncateHistory = <T extends RegisterOperation>(ops: readonly T[], atMs: number): T[] =>
  ops
    .filter((op) => op.startMs <= atMs && (op.endMs <= atMs || op.writes !== undefined))
    .map((op) => (op.endMs <= atMs ? op : { ...op, endMs: Number.POSITIVE_INFINITY }))

const isViolation = (ops: readonly RegisterOperation[], isExpired: () => boolean): boolean =>
  searchLinearization(ops, isExpired) === 'no'

/** Bisects the end times for the shortest prefix of the history that has no valid order. */
const findShortestPrefix = <T extends RegisterOperation>(
  ops: readonly T[],
  isExpired: () => boolean,
): T[] => {
  const responseTimes = ops.map((op) => op.endMs).filter((ms) => ms !== Number.POSITIVE_INFINITY)
  const endTimes = [...new Set(responseTimes)].sort((a, b) => a - b)

  let low = 0
  let high = endTimes.length - 1
  while (low < high && !isExpired()) {
    const middle = (low + high) >>> 1
    if (isViolation(truncateHistory(ops, endTimes[middle] ?? 0), isExpired)) high = middle
    else low = middle + 1
  }

  return truncateHistory(ops, endTimes[high] ?? 0)
}

/**
 * Finds a small part of a history that still has no valid order. Takes the shortest prefix in time,
 * then removes as many operations as possible: halves, quarters, down to single ones. A write is
 * removed together with all reads of its value, so the rest is still a possible history.
 */
export const shrinkCounterexample = <T extends RegisterOperation>(
  ops: readonly T[],
  isExpired: () => boolean,
): T[] => {
  let remainingOps = findShortestPrefix(ops, isExpired)
  if (!isViolation(remainingOps, isExpired)) return [...ops]

  // All later `absent` results depend on a delete, so it can be removed only if nothing requires
  // absence.
  const isRemovable = (op: T, history: readonly T[]): boolean =>
    op.writes !== 0 || !history.some((other) => other.requires === 0)

  for (let size = Math.ceil(remainingOps.length / 2); size >= 1 && !isExpired(); ) {
    let hasShrunk = false
    for (let from = 0; from < remainingOps.length && !isExpired(); ) {
      const chunk = remainingOps
        .slice(from, from + size)
        .filter((op) => isRemovable(op, remainingOps))
      const removedOps = new Set<T>(chunk)
      const smallerHistory = withoutUnsatisfiable(remainingOps.filter((op) => !removedOps.has(op)))
      if (chunk.length > 0 && isViolation(smallerHistory, isExpired)) {
        remainingOps = smallerHistory
        hasShrunk = true
      } else {
        from += size
      }
    }

    if (size === 1 && !hasShrunk) break

    size = size === 1 ? 1 : Math.ceil(size / 2)
  }

  return remainingOps
}
