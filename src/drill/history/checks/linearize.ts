// A linearizability checker for one key (a register). It builds a sequential order by backtracking.
// To "place" an operation is to append it to that order. A configuration is the set of placed
// operations together with the register's value.

/** One operation on one register. Values are small integers; 0 = absent. */
export interface RegisterOperation {
  startMs: number
  /** Infinity = no response: it may take effect at any later time, or never. */
  endMs: number
  /**
   * Required value of the register. Absent = any. A read has a required value and writes nothing.
   */
  requires?: number
  writes?: number
}

export type LinearizationResult = 'yes' | 'no' | 'out-of-budget'

/** One level of the backtracking search. */
interface Frame {
  /** Register value before this frame. */
  state: number
  /** Operations that this frame added to the order: one write, then the reads that it satisfies. */
  placedIndexes: number[]
  /** The writes that can come next, and the position in that list of the next one to try. */
  candidates: number[]
  next: number
}

const hasResponse = (op: RegisterOperation): boolean => op.endMs !== Number.POSITIVE_INFINITY

/** Maximum number of stored configurations, about 100 bytes each. */
const maxConfigurations = 1_500_000

/**
 * Whether the operations on one register, initially absent, have an order that agrees with real
 * time and in which every required value is the current one (the algorithm of Wing and Gong, with
 * Lowe's cache of configurations).
 *
 * Three rules make it almost linear on real histories: a matching read can be placed at once
 * without backtracking; a value cannot be overwritten permanently while reads of it are left; and a
 * write without a response matters only while an operation still requires its value. `isExpired` is
 * called regularly and ends the search.
 */
export const searchLinearization = (
  input: readonly RegisterOperation[],
  isExpired: () => boolean,
): LinearizationResult => {
  const requiredValues = new Set(
    input.map((op) => op.requires).filter((value) => value !== undefined),
  )
  const isRelevant = (op: RegisterOperation): boolean =>
    hasResponse(op) || (op.writes !== undefined && requiredValues.has(op.writes))

  const ops = input.filter(isRelevant).sort((a, b) => a.startMs - b.startMs)
  const count = ops.length

  // Indexes into `ops`. An operation with a response must be placed in the order; the others may
  // be.
  const mandatory: number[] = []
  const optional: number[] = []

  /** Index of each operation in `mandatory`. */
  const rank = new Int32Array(count)

  // For each value, how many unplaced operations require it or write it.
  const mandatoryDemand = new Map<number, number>()
  const totalDemand = new Map<number, number>()
  const remainingWriters = new Map<number, number>()

  const addToCount = (map: Map<number, number>, value: number | undefined, delta: number): void => {
    if (value !== undefined) map.set(value, (map.get(value) ?? 0) + delta)
  }

  const updateCounts = (op: RegisterOperation, delta: number): void => {
    if (hasResponse(op)) addToCount(mandatoryDemand, op.requires, delta)
    addToCount(totalDemand, op.requires, delta)
    addToCount(remainingWriters, op.writes, delta)
  }

  for (const [index, op] of ops.entries()) {
    if (hasResponse(op)) {
      rank[index] = mandatory.length
      mandatory.push(index)
    } else {
      optional.push(index)
    }

    updateCounts(op, 1)
  }

  const placed = new Uint8Array(count)
  let placedMandatoryCount = 0
  let firstUnplaced = 0
  let registerValue = 0

  const place = (index: number): void => {
    const op = ops[index]
    if (!op) return

    placed[index] = 1
    if (hasResponse(op)) placedMandatoryCount++
    updateCounts(op, -1)
    if (op.writes !== undefined) registerValue = op.writes
  }

  const unplace = (index: number): void => {
    const op = ops[index]
    if (!op) return

    placed[index] = 0
    if (hasResponse(op)) {
      placedMandatoryCount--
      firstUnplaced = Math.min(firstUnplaced, rank[index] ?? 0)
    }

    updateCounts(op, 1)
  }

  /**
   * Operations of `mandatory` that can come next: they started before any other open operation had
   * ended.
   */
  const listEligible = (): number[] => {
    while (firstUnplaced < mandatory.length && placed[mandatory[firstUnplaced] ?? 0]) {
      firstUnplaced++
    }

    const unplacedIndexes: number[] = []
    let earliestEndMs = Number.POSITIVE_INFINITY

    for (let i = firstUnplaced; i < mandatory.length; i++) {
      const index = mandatory[i] ?? 0
      const op = ops[index]
      if (!op || op.startMs > earliestEndMs) break
      if (placed[index]) continue

      unplacedIndexes.push(index)
      if (op.endMs < earliestEndMs) earliestEndMs = op.endMs
    }

    const eligibleIndexes = unplacedIndexes.filter(
      (index) => (ops[index]?.startMs ?? 0) <= earliestEndMs,
    )
    for (const index of optional) {
      if ((ops[index]?.startMs ?? 0) > earliestEndMs) break
      if (!placed[index]) eligibleIndexes.push(index)
    }

    return eligibleIndexes
  }

  const isRead = (op: RegisterOperation): boolean => op.writes === undefined

  /** Places all matching reads. Returns the operations that can come next. */
  const placeMatchingReads = (placedIndexes: number[]): number[] => {
    for (;;) {
      const eligibleIndexes = listEligible()
      const matchingReads = eligibleIndexes.filter((index) => {
        const op = ops[index]
        return op !== undefined && isRead(op) && op.requires === registerValue
      })
      if (matchingReads.length === 0) return eligibleIndexes

      for (const index of matchingReads) {
        place(index)
        placedIndexes.push(index)
      }
    }
  }

  const listCandidateWrites = (eligibleIndexes: readonly number[]): number[] => {
    const demand = mandatoryDemand.get(registerValue) ?? 0
    const isIrreplaceable = demand > 0 && (remainingWriters.get(registerValue) ?? 0) === 0
    return eligibleIndexes
      .filter((index) => {
        const op = ops[index]
        if (!op || isRead(op)) return false
        if (op.requires !== undefined && op.requires !== registerValue) return false

        // No other write produces this value again, so all operations that require it must come
        // first.
        if (isIrreplaceable) return op.requires === registerValue && hasResponse(op) && demand === 1

        return hasResponse(op) || (totalDemand.get(op.writes ?? -1) ?? 0) > 0
      })
      .sort((a, b) => (ops[a]?.endMs ?? 0) - (ops[b]?.endMs ?? 0))
  }

  const getConfigurationKey = (): string => {
    const placedAhead: number[] = []
    let remainingCount = placedMandatoryCount - firstUnplaced
    for (let i = firstUnplaced; i < mandatory.length && remainingCount > 0; i++) {
      if (placed[mandatory[i] ?? 0]) {
        placedAhead.push(i)
        remainingCount--
      }
    }

    const placedOptional = optional.filter((index) => placed[index])
    return `${registerValue}|${firstUnplaced}|${placedAhead.join(',')}|${placedOptional.join(',')}`
  }

  const initialReads: number[] = []
  const stack: Frame[] = [
    {
      state: registerValue,
      placedIndexes: initialReads,
      candidates: listCandidateWrites(placeMatchingReads(initialReads)),
      next: 0,
    },
  ]
  const visitedConfigurations = new Set<string>()
  let steps = 0

  while (stack.length > 0) {
    if (placedMandatoryCount === mandatory.length) return 'yes'

    // The time and memory budgets are checked every 256 steps.
    if ((++steps & 255) === 0 && (isExpired() || visitedConfigurations.size > maxConfigurations)) {
      return 'out-of-budget'
    }

    const frame = stack[stack.length - 1]
    if (!frame) break

    const candidate = frame.candidates[frame.next++]
    if (candidate === undefined) {
      // No candidate led to a valid order: backtrack.
      stack.pop()
      for (const index of frame.placedIndexes) unplace(index)
      registerValue = frame.state
      continue
    }

    const previousState = registerValue
    const placedIndexes = [candidate]
    place(candidate)

    const candidates = listCandidateWrites(placeMatchingReads(placedIndexes))
    const key = getConfigurationKey()
    if (placedMandatoryCount < mandatory.length && visitedConfigurations.has(key)) {
      for (const index of placedIndexes) unplace(index)
      registerValue = previousState
      continue
    }

    visitedConfigurations.add(key)
    stack.push({ state: previousState, placedIndexes, candidates, next: 0 })
  }

  return placedMandatoryCount === mandatory.length ? 'yes' : 'no'
}
