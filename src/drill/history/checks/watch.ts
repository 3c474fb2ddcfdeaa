// Checks the watch streams that a drill recorded: each must deliver every committed change, once
// and in revision order. `WatchEventType` (../types.ts) explains the markers among the events.

import { type CommittedHistory, isChangeEvent } from '../committed.js'
import { eventInWords, operationInWords, valueInWords } from '../describe.js'
import { Findings, plainPlural } from '../findings.js'
import type { PropertyVerdict, WatchEvent } from '../types.js'
import type { WriteIndex } from '../write-index.js'

/** Events of each watcher in the order of arrival. */
export const groupByWatcher = (events: readonly WatchEvent[]): Map<string, WatchEvent[]> => {
  const watchers = new Map<string, WatchEvent[]>()
  for (const event of events) {
    const watcherEvents = watchers.get(event.watcher)
    if (watcherEvents) watcherEvents.push(event)
    else watchers.set(event.watcher, [event])
  }

  for (const watcherEvents of watchers.values()) watcherEvents.sort((a, b) => a.seq - b.seq)
  return watchers
}

/** What a watcher has received since it last started over. */
interface WatchState {
  /** The highest revision so far, and the event that had it. */
  cursor: { revision: number; event?: WatchEvent }
  lastEventByKey: Map<string, WatchEvent>
  eventsByRevision: Map<number, WatchEvent>
}

const createWatchState = (revision: number): WatchState => ({
  cursor: { revision },
  lastEventByKey: new Map(),
  eventsByRevision: new Map(),
})

/** Checks an added, modified or deleted event against the events before it. */
const checkEventOrder = (
  findings: Findings,
  watcher: string,
  state: WatchState,
  event: WatchEvent,
): void => {
  const duplicate = state.eventsByRevision.get(event.revision)
  if (duplicate?.key === event.key) {
    findings.violated(
      () => `Delivered twice: ${eventInWords(duplicate)}; and again as number ${event.seq}.`,
      [],
      [duplicate, event],
    )
    return
  }

  const { cursor } = state
  if (event.revision <= cursor.revision) {
    const describeCursor = (): string =>
      cursor.event
        ? eventInWords(cursor.event)
        : `watcher ${watcher} started at revision ${cursor.revision}`

    findings.violated(
      () => `Out of order: ${describeCursor()}; then ${eventInWords(event)}.`,
      [],
      [cursor.event, event],
    )
    return
  }

  const previous = state.lastEventByKey.get(event.key)
  if (!previous) return

  const wasDeleted = previous.type === 'deleted'
  if (event.type === 'added' && !wasDeleted) {
    findings.violated(
      () => `Added although it was there: ${eventInWords(previous)}; then ${eventInWords(event)}.`,
      [],
      [previous, event],
    )
  } else if (event.type !== 'added' && wasDeleted) {
    findings.violated(
      () => `Changed after its deletion: ${eventInWords(previous)}; then ${eventInWords(event)}.`,
      [],
      [previous, event],
    )
  }
}

const advanceCursor = (state: WatchState, event: WatchEvent): void => {
  if (event.revision > state.cursor.revision) state.cursor = { revision: event.revision, event }
}

/**
 * Revisions increase from event to event, no event is repeated, and the types (added, modified,
 * deleted) follow the life of a key.
 */
export const checkWatchOrdered = (watchers: Map<string, WatchEvent[]>): PropertyVerdict => {
  const findings = new Findings('watch-ordered')
  let recordGap: string | undefined

  for (const [watcher, events] of watchers) {
    let state = createWatchState(-1)
    let seq = 0

    for (const event of events) {
      if (event.seq !== seq + 1 && seq > 0) {
        recordGap ??= `the record of watcher ${watcher} has a gap after number ${seq}`
      }
      seq = event.seq

      if (event.type === 'started' || event.type === 'relisted') {
        state = createWatchState(event.revision)
      } else if (event.type === 'resumed') {
        // The client may request events again that it has already received. A repetition after that
        // is not an error of the server.
        if (event.revision < state.cursor.revision) state = createWatchState(event.revision)
      } else if (event.type === 'bookmark') {
        advanceCursor(state, event)
      } else if (isChangeEvent(event)) {
        findings.checked++
        checkEventOrder(findings, watcher, state, event)

        state.eventsByRevision.set(event.revision, event)
        state.lastEventByKey.set(event.key, event)
        advanceCursor(state, event)
      }
    }
  }

  const summary = `${plainPlural(findings.checked, 'event')} of ${plainPlural(watchers.size, 'watcher')}`
  return findings.close(summary, findings.checked === 0 ? 'no event was recorded' : recordGap)
}

interface RevisionRange {
  fromRevision: number
  toRevision: number
}

/**
 * Revision ranges that a watcher must have received completely: from its start or last list request
 * to the last revision that it has certainly passed.
 */
const listCoveredRanges = (events: readonly WatchEvent[]): RevisionRange[] => {
  const ranges: RevisionRange[] = []
  let from: number | undefined
  let to = 0

  const closeRange = (): void => {
    if (from !== undefined && to > from) ranges.push({ fromRevision: from, toRevision: to })
  }

  for (const event of events) {
    if (event.type === 'started' || event.type === 'relisted') {
      closeRange()
      from = event.revision
      to = event.revision
      continue
    }

    // `resumed` only contains the client's request; it does not prove a delivery.
    if (event.type === 'resumed') continue

    from ??= event.revision - 1
    to = Math.max(to, event.revision)
  }

  closeRange()
  return ranges
}

/**
 * Position of a missing event in the stream, between two events that may be on both sides of a
 * reconnection.
 */
const describeGap = (events: readonly WatchEvent[], revision: number): string => {
  const last = events.findLast((event) => isChangeEvent(event) && event.revision < revision)
  const next = events.find((event) => isChangeEvent(event) && event.revision > revision)
  const hasReconnected = events.some(
    (event) =>
      event.type === 'resumed' &&
      (!last || event.seq > last.seq) &&
      (!next || event.seq < next.seq),
  )

  const gapStart = last ? `number ${last.seq} at revision ${last.revision}` : 'its start'
  const gapEnd = next ? `number ${next.seq} at revision ${next.revision}` : 'its end'
  const sides = `${gapStart} and ${gapEnd}`

  return hasReconnected
    ? `lost across the reconnection between ${sides}`
    : `it should have come between ${sides}`
}

interface WatchStream {
  watcher: string
  events: readonly WatchEvent[]
  /** Prefix of the watched keys. */
  prefix: string
  startMs: number
}

const checkRevisionsDelivered = (
  findings: Findings,
  { watcher, events, prefix }: WatchStream,
  committed: CommittedHistory,
): void => {
  const deliveredRevisions = new Set<number>()
  for (const event of events) {
    if (isChangeEvent(event)) deliveredRevisions.add(event.revision)
  }

  const ranges = listCoveredRanges(events)
  for (const { key, value, revision, source, operation } of committed.all) {
    if (!key.startsWith(prefix)) continue

    const isCovered = ranges.some(
      (range) => revision > range.fromRevision && revision <= range.toRevision,
    )
    if (!isCovered) continue

    findings.checked++
    if (deliveredRevisions.has(revision)) continue

    const change = operation
      ? operationInWords(operation)
      : `${key} = ${valueInWords(value)} at revision ${revision}, as ${source} shows`
    findings.violated(
      () => `Watcher ${watcher} never received ${change}; ${describeGap(events, revision)}.`,
      [operation],
    )
  }
}

const checkDeletionsDelivered = (
  findings: Findings,
  { watcher, events, prefix, startMs }: WatchStream,
  writesByKey: WriteIndex,
): void => {
  const deletionCounts = new Map<string, number>()
  for (const { type, key } of events) {
    if (type === 'deleted') deletionCounts.set(key, (deletionCounts.get(key) ?? 0) + 1)
  }

  for (const [key, { deletes }] of writesByKey) {
    if (!key.startsWith(prefix)) continue

    const expectedDeletes = deletes.filter(
      (op) => op.outcome === 'ok' && op.revision === undefined && op.startMs > startMs,
    )
    findings.checked += expectedDeletes.length
    if (expectedDeletes.length <= (deletionCounts.get(key) ?? 0)) continue

    findings.violated(
      () =>
        `Watcher ${watcher} never received a deletion of ${key}: ${expectedDeletes.map(operationInWords).join('; ')}.`,
      expectedDeletes,
    )
  }
}

/** All committed changes in the range of a watcher, from any source, must be among its events. */
export const checkWatchComplete = (
  watchers: Map<string, WatchEvent[]>,
  committed: CommittedHistory,
  writesByKey: WriteIndex,
): PropertyVerdict => {
  const findings = new Findings('watch-complete')
  let unendedWatchers = 0

  for (const [watcher, events] of watchers) {
    const startEvent = events.find((event) => event.type === 'started')
    const stream: WatchStream = {
      watcher,
      events,
      prefix: startEvent?.key ?? '',
      startMs: startEvent?.atMs ?? Number.POSITIVE_INFINITY,
    }
    const hasEnded = events.some((event) => event.type === 'ended')
    if (!hasEnded) unendedWatchers++

    checkRevisionsDelivered(findings, stream, committed)

    // A delete without a revision in its response can only be counted, and only by a watcher that
    // received everything.
    const isWholeStream = hasEnded && !events.some((event) => event.type === 'relisted')
    if (isWholeStream) checkDeletionsDelivered(findings, stream, writesByKey)
  }

  const summary = `${plainPlural(findings.checked, 'event')} due at ${plainPlural(watchers.size, 'watcher')}`
  if (findings.checked === 0) {
    return findings.close(summary, 'no watcher covers a committed revision')
  }

  return findings.close(
    summary,
    unendedWatchers > 0
      ? `${plainPlural(unendedWatchers, 'watcher')} without an end: what was still due is not known`
      : undefined,
  )
}
