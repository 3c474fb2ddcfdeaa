import { linearizable, type RegisterOperation, type Response } from './linearize.js'

/** Removes operations that require a value which no remaining operation writes. */
const grounded = <T extends RegisterOperation>(ops: readonly T[]): T[] => {
  let left = [...ops]
  for (;;) {
    const written = new Set(left.map((one) => one.writes))
    const next = left.filter(
      (one) => one.requires === undefined || one.requires === 0 || written.has(one.requires),
    )
    if (next.length === left.length) return next

    left = next
  }
}

/** The history at `atMs`: operations that were open then have no response. */
const until = <T extends RegisterOperation>(ops: readonly T[], atMs: number): T[] =>
  ops
    .filter((op) => op.startMs <= atMs && (op.endMs <= atMs || op.writes !== undefined))
    .map((op) => (op.endMs <= atMs ? op : { ...op, endMs: Number.POSITIVE_INFINITY }))

/**
 * Finds a small part of a history that still has no valid order. First the shortest prefix in time,
 * then removes as many operations as possible: halves, quarters, down to single ones. A write is
 * removed together with all reads of its value, so the rest is still a possible history.
 */
export const shrink = <T extends RegisterOperation>(
  ops: readonly T[],
  expired: () => boolean,
): T[] => {
  const broken = (some: readonly T[]): boolean => (linearizable(some, expired) as Response) === 'no'
  const ends = [
    ...new Set(ops.map((op) => op.endMs).filter((end) => end !== Number.POSITIVE_INFINITY)),
  ].sort((a, b) => a - b)
  let low = 0
  let high = ends.length - 1

  while (low < high && !expired()) {
    const middle = (low + high) >>> 1
    if (broken(until(ops, ends[middle] ?? 0))) high = middle
    else low = middle + 1
  }

  let left = until(ops, ends[high] ?? 0)
  if (!broken(left)) return [...ops]

  // All later `absent` results depend on a delete, so it can be removed only if nothing requires
  // absence.
  const removable = (one: T, all: readonly T[]): boolean =>
    one.writes !== 0 || !all.some((other) => other.requires === 0)

  for (let size = Math.ceil(left.length / 2); size >= 1 && !expired(); ) {
    let shrunk = false
    for (let from = 0; from < left.length && !expired(); ) {
      const part = left.slice(from, from + size).filter((one) => removable(one, left))
      const gone = new Set<T>(part)
      const rest = grounded(left.filter((one) => !gone.has(one)))
      if (part.length > 0 && broken(rest)) {
        left = rest
        shrunk = true
      } else {
        from += size
      }
    }

    if (size === 1 && !shrunk) break

    size = size === 1 ? 1 : Math.ceil(size / 2)
  }

  return left
}
