// Detects lost updates in a recorded history: creates and conditional updates that succeeded
// although their precondition was false. A key's chain is its versions, ordered by etcd revision.

import { type CommittedHistory, findFirstIndexAbove, type Version } from '../committed.js'
import { operationInWords, valueInWords } from '../describe.js'
import { Findings, plainPlural } from '../findings.js'
import type { Operation, PropertyVerdict } from '../types.js'
import type { WriteIndex } from '../write-index.js'

const describeVersion = (version: Version): string =>
  version.operation
    ? operationInWords(version.operation)
    : `${version.source} shows ${version.key} = ${valueInWords(version.value)} at revision ${version.revision}`

/**
 * The revision at which a write took effect: from its acknowledgement, or from observations if no
 * other client wrote the same value.
 */
export const findCommitRevision = (
  op: Operation,
  versions: readonly Version[],
  writesByKey: WriteIndex,
): number | undefined => {
  if (op.outcome === 'ok') return op.revision
  if (op.outcome === 'failed' || op.value === undefined) return undefined

  const writesOfValue = writesByKey.get(op.key)?.byValue.get(op.value)
  if (writesOfValue?.length !== 1) return undefined

  return versions.find((version) => version.value === op.value)?.revision
}

/** A create that was committed at `revision` must not follow a version that still exists. */
const checkCreate = (
  findings: Findings,
  op: Operation,
  revision: number,
  versions: readonly Version[],
  writesByKey: WriteIndex,
): void => {
  const previous = versions[findFirstIndexAbove(versions, revision - 1) - 1]
  if (!previous || typeof previous.value !== 'string') return

  // A delete with an unknown revision may have come between the two.
  const deletes = writesByKey.get(op.key)?.deletes ?? []
  if (deletes.some(({ outcome, revision }) => outcome !== 'failed' && revision === undefined)) {
    return
  }

  findings.violated(
    () =>
      `Created although it existed: ${operationInWords(op)}, although ${describeVersion(previous)}.`,
    [op, previous.operation],
    previous.operation ? [] : [previous.event],
  )
}

/** An update that was committed at `revision` must directly follow the version it expected. */
const checkUpdate = (
  findings: Findings,
  op: Operation,
  revision: number,
  versions: readonly Version[],
): void => {
  const expectedRevision = op.expectedRevision ?? 0
  const successorIndex = findFirstIndexAbove(versions, expectedRevision)
  const successor = versions[successorIndex]
  const base = versions[successorIndex - 1]

  if (revision <= expectedRevision) {
    findings.violated(() => `Replaced a later version: ${operationInWords(op)}.`, [op])
  } else if (successor && successor.revision < revision) {
    findings.violated(
      () =>
        `Succeeded although the expected version was already replaced: ${operationInWords(op)}. In between, ${describeVersion(successor)}.`,
      [op, successor.operation],
      successor.operation ? [] : [successor.event],
    )
  } else if (base?.revision === expectedRevision && base.value === null) {
    findings.violated(
      () =>
        `Updated a deleted version: ${operationInWords(op)}, although ${describeVersion(base)}.`,
      [op, base.operation],
      base.operation ? [] : [base.event],
    )
  }
}

/**
 * An update that named the previous version must directly follow that version. A known version in
 * between would be a lost update. A create must not follow an existing version. Versions from all
 * sources count, so two updates of the same version are always detected.
 */
export const checkChain = (
  operations: readonly Operation[],
  committed: CommittedHistory,
  writesByKey: WriteIndex,
): PropertyVerdict => {
  const findings = new Findings('compare-and-swap-chain')
  for (const op of operations) {
    if (op.outcome === 'failed' || (op.kind !== 'update' && op.kind !== 'create')) continue
    if (op.kind === 'update' && op.expectedRevision === undefined) continue

    const versions = committed.keys.get(op.key) ?? []
    const revision = findCommitRevision(op, versions, writesByKey)
    if (revision === undefined) continue

    findings.checked++
    if (op.kind === 'create') checkCreate(findings, op, revision, versions, writesByKey)
    else checkUpdate(findings, op, revision, versions)
  }

  const summary = `${plainPlural(findings.checked, 'create or compare-and-swap', 'creates and compare-and-swaps')} placed in the chain of their key`
  return findings.close(
    summary,
    findings.checked === 0 ? 'no create or compare-and-swap names a revision' : undefined,
  )
}
