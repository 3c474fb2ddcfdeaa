// Detects lost writes. Compares the writes that a drill's clients had acknowledged with the final
// states: the data read back from each API server and etcd member after the fault.

import { operationInWords, valueInWords } from '../describe.js'
import { Findings, plainPlural } from '../findings.js'
import type { FinalState, History, Operation, PropertyVerdict } from '../types.js'
import {
  canFollow,
  getLatestEffectMs,
  type KeyWrites,
  mayTakeEffect,
  type WriteIndex,
} from '../write-index.js'

/**
 * The newest acknowledged write of a key by revision, and the writes without a revision, which only
 * have a time.
 */
const selectWritesToCheck = (acknowledged: readonly Operation[]): Operation[] => {
  let newest: Operation | undefined
  const writesWithoutRevision: Operation[] = []
  for (const op of acknowledged) {
    if (op.revision === undefined) writesWithoutRevision.push(op)
    else if (!newest || op.revision > (newest.revision ?? 0)) newest = op
  }

  return newest ? [newest, ...writesWithoutRevision] : writesWithoutRevision
}

const canBeDeletedAfter = (write: Operation, deletes: readonly Operation[]): boolean =>
  deletes.some((candidate) => canFollow(candidate, write))

/**
 * Whether the key's final `item` is the result of this write, or of one that may have followed it.
 * `item` is undefined if the key does not exist. Its value is undefined if the source (etcd)
 * reports only revisions.
 */
const isReflectedInFinalState = (
  write: Operation,
  item: FinalState['items'][string] | undefined,
  keyWrites: KeyWrites,
): boolean => {
  if (write.kind === 'delete') {
    if (!item) return true
    if (write.revision !== undefined) return item.revision > write.revision

    return (
      item.value === undefined ||
      (keyWrites.byValue.get(item.value) ?? []).some((otherWrite) => canFollow(otherWrite, write))
    )
  }

  if (!item) return canBeDeletedAfter(write, keyWrites.deletes)
  if (write.revision !== undefined) {
    if (item.revision !== write.revision) return item.revision > write.revision
    return item.value === undefined || item.value === write.value
  }

  if (item.value === undefined || item.value === write.value) return true

  return (keyWrites.byValue.get(item.value) ?? []).some(
    (otherWrite) => mayTakeEffect(otherWrite) && getLatestEffectMs(otherWrite) >= write.startMs,
  )
}

const describeFinalItem = (final: FinalState, key: string): string => {
  const item = final.items[key]
  if (!item) return `${final.source} does not hold ${key}`

  const value = item.value === undefined ? '' : ` = ${valueInWords(item.value)}`
  return `${final.source} holds ${key}${value} at revision ${item.revision}`
}

/**
 * Each acknowledged write must be in every final state, unless a later write of the same key may
 * have replaced it.
 */
export const checkAcknowledgedWritesPresent = (
  history: History,
  writesByKey: WriteIndex,
): PropertyVerdict => {
  const findings = new Findings('acknowledged-writes-present')
  let acknowledgedCount = 0
  let newestWrite: Operation | undefined
  for (const { acknowledged } of writesByKey.values()) {
    acknowledgedCount += acknowledged.length
    for (const op of acknowledged) {
      if ((op.revision ?? 0) > (newestWrite?.revision ?? 0)) newestWrite = op
    }
  }

  for (const final of history.finals) {
    if (newestWrite && final.revision < (newestWrite.revision ?? 0)) {
      const op = newestWrite
      findings.violated(
        () =>
          `${final.source} ended at revision ${final.revision}, before an acknowledged write: ${operationInWords(op)}.`,
        [op],
      )
    }

    for (const [key, keyWrites] of writesByKey) {
      findings.checked += keyWrites.acknowledged.length
      for (const write of selectWritesToCheck(keyWrites.acknowledged)) {
        const item = Object.hasOwn(final.items, key) ? final.items[key] : undefined
        if (isReflectedInFinalState(write, item, keyWrites)) continue

        findings.violated(
          () => `Lost: ${operationInWords(write)}. At the end ${describeFinalItem(final, key)}.`,
          [write],
        )
      }
    }
  }

  const summary = `${plainPlural(acknowledgedCount, 'acknowledged write')} looked for at ${plainPlural(history.finals.length, 'source')}`
  if (history.finals.length === 0) return findings.close(summary, 'no final state was recorded')

  return findings.close(summary, acknowledgedCount === 0 ? 'no write was acknowledged' : undefined)
}
