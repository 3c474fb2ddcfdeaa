import { groupBy } from '../../../base/group-by.js'
import { type CommittedHistory, isWrite, type Version } from '../committed.js'
import { operationInWords, valueInWords } from '../describe.js'
import { Findings, plainPlural } from '../findings.js'
import type { MemberHash, Operation, PropertyVerdict } from '../types.js'
import type { WriteIndex } from '../write-index.js'
import { findCommitRevision } from './compare-and-swap.js'

/** The highest revision that a response proves to exist. */
const getConfirmedRevision = (op: Operation): number =>
  op.outcome === 'ok' ? Math.max(op.revision ?? 0, op.storeRevision ?? 0) : 0

/** The commit revision of a write, or the store revision of a read that must be up to date. */
const findRevisionToCheck = (
  op: Operation,
  committed: CommittedHistory,
  writesByKey: WriteIndex,
): number | undefined => {
  if (isWrite(op)) return findCommitRevision(op, committed.keys.get(op.key) ?? [], writesByKey)
  return op.outcome === 'ok' && !op.mayLag ? op.storeRevision : undefined
}

/**
 * Revisions only increase in real time: a write that started after revision r was acknowledged has
 * a higher revision, and a response about the whole store has at least r. Processes the operations
 * once by their start time, with the highest acknowledged revision so far.
 */
export const checkRevisionsMonotone = (
  operations: readonly Operation[],
  committed: CommittedHistory,
  writesByKey: WriteIndex,
): PropertyVerdict => {
  const findings = new Findings('revisions-monotone')
  const operationsByEnd = operations
    .filter((op) => getConfirmedRevision(op) > 0)
    .sort((a, b) => a.endMs - b.endMs)
  const operationsByStart = [...operations].sort((a, b) => a.startMs - b.startMs)
  let nextIndex = 0
  let highest: Operation | undefined

  for (const op of operationsByStart) {
    let finishedOp = operationsByEnd[nextIndex]
    while (finishedOp && finishedOp.endMs < op.startMs) {
      if (!highest || getConfirmedRevision(finishedOp) > getConfirmedRevision(highest)) {
        highest = finishedOp
      }
      finishedOp = operationsByEnd[++nextIndex]
    }

    const revision = findRevisionToCheck(op, committed, writesByKey)
    if (revision === undefined) continue

    findings.checked++
    const earlierOp = highest
    if (!earlierOp) continue

    const confirmedRevision = getConfirmedRevision(earlierOp)
    const isInOrder = isWrite(op) ? revision > confirmedRevision : revision >= confirmedRevision
    if (isInOrder) continue

    findings.violated(
      () =>
        `The revision went back to ${revision}: ${operationInWords(earlierOp)}; only then began ${operationInWords(op)}.`,
      [earlierOp, op],
    )
  }

  const summary = `${plainPlural(findings.checked, 'revision')} against the highest acknowledged before`
  return findings.close(summary, findings.checked === 0 ? 'no reply names a revision' : undefined)
}

const describeContent = ({ operation, source, key, value }: Version): string =>
  operation ? operationInWords(operation) : `${source} says ${key} = ${valueInWords(value)}`

/** All sources must agree about each revision: its key, and its value or deletion. */
export const checkOneContentPerRevision = (committed: CommittedHistory): PropertyVerdict => {
  const findings = new Findings('one-content-per-revision')
  findings.checked = committed.observations

  for (const { first, second } of committed.contradictions) {
    findings.violated(
      () =>
        `Revision ${first.revision} has two contents: ${describeContent(first)}; but ${describeContent(second)}.`,
      [first.operation, second.operation],
      [first.operation ? undefined : first.event, second.event],
    )
  }

  const summary = `${plainPlural(committed.observations, 'observation')} of ${plainPlural(committed.all.length, 'revision')}`
  return findings.close(
    summary,
    committed.observations === 0 ? 'no record names a revision' : undefined,
  )
}

/** Members hashed at the same revision must have the same hash. */
export const checkHashes = (hashes: readonly MemberHash[]): PropertyVerdict => {
  const findings = new Findings('hashes-equal')
  if (hashes.length === 1 && hashes[0]?.isOnlyMember) {
    return findings.close('the cluster has only one member')
  }

  const byRevision = groupBy(hashes, ({ revision }) => revision)

  let comparedRevisions = 0
  for (const [revision, group] of byRevision) {
    const members = new Set(group.map((memberHash) => memberHash.member))
    if (members.size < 2) continue

    comparedRevisions++
    findings.checked += group.length

    const first = group[0]
    const mismatch = group.find((memberHash) => memberHash.hash !== first?.hash)
    if (first && mismatch) {
      findings.violated(
        () =>
          `At revision ${revision} the members differ: ${group.map((memberHash) => `${memberHash.member} has ${memberHash.hash}`).join(', ')}.`,
        [],
      )
    }
  }

  const summary = `${plainPlural(findings.checked, 'hash', 'hashes')} at ${plainPlural(comparedRevisions, 'common revision')}`
  return findings.close(
    summary,
    comparedRevisions === 0 ? 'no two members were hashed at the same revision' : undefined,
  )
}
