import type { Operation } from './types.js'

/** The writes of one key. */
export interface KeyWrites {
  /** Creates and updates, by the value that they write. */
  byValue: Map<string, Operation[]>
  deletes: Operation[]
  acknowledged: Operation[]
}

export type WriteIndex = Map<string, KeyWrites>

/**
 * Indexes all writes, including rejected ones, by key and value, to find the write of each observed
 * value.
 */
export const indexWrites = (operations: readonly Operation[]): WriteIndex => {
  const writesByKey: WriteIndex = new Map()
  for (const op of operations) {
    if (op.kind === 'read' || op.kind === 'list') continue

    let keyWrites = writesByKey.get(op.key)
    if (!keyWrites) {
      keyWrites = { byValue: new Map(), deletes: [], acknowledged: [] }
      writesByKey.set(op.key, keyWrites)
    }

    if (op.outcome === 'ok') keyWrites.acknowledged.push(op)
    if (op.kind === 'delete') {
      keyWrites.deletes.push(op)
    } else if (op.value !== undefined) {
      const writesOfValue = keyWrites.byValue.get(op.value)
      if (writesOfValue) writesOfValue.push(op)
      else keyWrites.byValue.set(op.value, [op])
    }
  }

  return writesByKey
}

/** Whether a write took effect or may still do so. */
export const mayTakeEffect = (op: Operation): boolean => op.outcome !== 'failed'

/** Time at which a write had certainly taken effect. Infinity without a response. */
export const getLatestEffectMs = (op: Operation): number =>
  op.outcome === 'ok' ? op.endMs : Number.POSITIVE_INFINITY

/**
 * Whether `later` can have taken effect after `earlier`: by revision if both have one, otherwise by
 * time.
 */
export const canFollow = (later: Operation, earlier: Operation): boolean => {
  if (later === earlier || !mayTakeEffect(later)) return false
  if (later.revision !== undefined && earlier.revision !== undefined) {
    return later.revision > earlier.revision
  }
  return getLatestEffectMs(later) >= earlier.startMs
}
