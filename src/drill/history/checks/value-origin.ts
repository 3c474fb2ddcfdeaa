// Traces the values in a recorded history back to the requests that wrote them, to detect writes
// that were applied although rejected, applied twice, or never sent.

import type { CommittedHistory, Version } from '../committed.js'
import { eventInWords, operationInWords, valueInWords } from '../describe.js'
import { Findings, plainPlural } from '../findings.js'
import type { History, Operation, PropertyVerdict, WatchEvent } from '../types.js'
import { mayTakeEffect, type WriteIndex } from '../write-index.js'

/** Every observed value must come from a write that was not rejected. */
export const checkRefusedWritesAbsent = (
  history: History,
  writesByKey: WriteIndex,
): PropertyVerdict => {
  const findings = new Findings('refused-writes-absent')
  const refusedCount = history.operations.filter(
    (op) => op.outcome === 'failed' && op.kind !== 'read' && op.kind !== 'list',
  ).length

  /**
   * The last value of each key that was traced to a write. Lists and watches repeat values many
   * times, so this saves tracing list items again.
   */
  const lastTracedValues = new Map<string, string>()

  const traceToWrite = (
    key: string,
    value: string,
    describeObservation: () => string,
    op?: Operation,
    event?: WatchEvent,
  ): void => {
    findings.checked++
    const writes = writesByKey.get(key)?.byValue.get(value)
    if (writes?.some(mayTakeEffect)) {
      lastTracedValues.set(key, value)
      return
    }

    const rejectedWrite = writes?.[0]
    if (rejectedWrite) {
      findings.violated(
        () =>
          `Rejected, but applied: ${operationInWords(rejectedWrite)}. But ${describeObservation()}.`,
        [rejectedWrite, op],
        [event],
      )
    } else {
      findings.violated(
        () => `No request wrote ${valueInWords(value)} to ${key}, but ${describeObservation()}.`,
        [op],
        [event],
      )
    }
  }

  for (const op of history.operations) {
    if (op.outcome !== 'ok') continue

    if (op.kind === 'read' && typeof op.observedValue === 'string') {
      traceToWrite(op.key, op.observedValue, () => operationInWords(op), op)
    }
    if (op.kind !== 'list') continue

    for (const key in op.items) {
      const value = op.items[key]?.value
      if (value === undefined) continue
      if (lastTracedValues.get(key) === value) {
        findings.checked++
        continue
      }

      traceToWrite(
        key,
        value,
        () => `${operationInWords(op)}, among them ${key} = ${valueInWords(value)}`,
        op,
      )
    }
  }

  for (const event of history.watches) {
    if (event.type === 'deleted') {
      findings.checked++
      const deletes = writesByKey.get(event.key)?.deletes ?? []
      if (!deletes.some(mayTakeEffect)) {
        findings.violated(
          () => `No request deleted ${event.key}, but ${eventInWords(event)}.`,
          [deletes[0]],
          [event],
        )
      }
    } else if ((event.type === 'added' || event.type === 'modified') && event.value !== undefined) {
      traceToWrite(event.key, event.value, () => eventInWords(event), undefined, event)
    }
  }

  for (const final of history.finals) {
    for (const [key, item] of Object.entries(final.items)) {
      if (item.value === undefined) {
        findings.checked++
      } else {
        traceToWrite(
          key,
          item.value,
          () =>
            `${final.source} holds ${key} = ${valueInWords(item.value)} at revision ${item.revision}`,
        )
      }
    }
  }

  const summary = `${plainPlural(refusedCount, 'refused write')}; ${plainPlural(findings.checked, 'observation')} traced to their writes`
  return findings.close(summary, findings.checked === 0 ? 'nothing was observed' : undefined)
}

/** Groups the revisions of one key by their value, and counts the deletions of the key. */
const summarizeVersions = (
  versions: readonly Version[],
): { revisionsByValue: Map<string, number[]>; deletions: number } => {
  const revisionsByValue = new Map<string, number[]>()
  let deletions = 0

  for (const { value, revision } of versions) {
    if (value === null) {
      deletions++
    } else if (value !== undefined) {
      const revisions = revisionsByValue.get(value)
      if (revisions) revisions.push(revision)
      else revisionsByValue.set(value, [revision])
    }
  }

  return { revisionsByValue, deletions }
}

/**
 * A value can have at most as many versions as there are writes of it that may have taken effect. A
 * write without a response takes effect once or never.
 */
export const checkWritesAppliedOnce = (
  committed: CommittedHistory,
  writesByKey: WriteIndex,
): PropertyVerdict => {
  const findings = new Findings('writes-applied-once')
  for (const [key, versions] of committed.keys) {
    const { revisionsByValue, deletions } = summarizeVersions(versions)
    const keyWrites = writesByKey.get(key)

    for (const [value, revisions] of revisionsByValue) {
      const possibleWrites = keyWrites?.byValue.get(value)?.filter(mayTakeEffect) ?? []
      findings.checked++
      if (possibleWrites.length === 0 || revisions.length <= possibleWrites.length) continue

      const events = versions
        .filter((version) => version.value === value)
        .map((version) => version.event)

      findings.violated(
        () =>
          `Written ${possibleWrites.length === 1 ? 'once' : `${possibleWrites.length} times`}, committed at revisions ${revisions.join(' and ')}: ${possibleWrites.map(operationInWords).join('; ')}.`,
        possibleWrites,
        events,
      )
    }

    const deletes = keyWrites?.deletes.filter(mayTakeEffect) ?? []
    if (deletions > deletes.length && deletes.length > 0) {
      findings.violated(
        () =>
          `${key} was deleted ${deletions} times by ${plainPlural(deletes.length, 'request')}: ${deletes.map(operationInWords).join('; ')}.`,
        deletes,
        versions.filter((version) => version.value === null).map((version) => version.event),
      )
    }
  }

  const summary = `${plainPlural(findings.checked, 'value')} with their revisions`
  return findings.close(summary, findings.checked === 0 ? 'no record names a revision' : undefined)
}
