// Detects stale reads. Replays a recorded history in time order and tracks each key's floor: the
// newest version that any client has seen. A read that starts later must not return an older one.

import { type CommittedHistory, isChangeEvent, isWrite } from '../committed.js'
import { eventInWords, operationInWords, valueInWords } from '../describe.js'
import { Findings, plainPlural } from '../findings.js'
import type { History, Operation, PropertyVerdict, WatchEvent } from '../types.js'
import { canFollow, mayTakeEffect, type WriteIndex } from '../write-index.js'

/**
 * The newest version of a key that a client has observed, which is the lower bound for later reads.
 * If a delete's response has no revision, `revision` is the previous floor plus 0.5: newer than the
 * deleted version, but older than any later one.
 */
interface Floor {
  revision: number
  deleted: boolean
  operation?: Operation
  event?: WatchEvent
}

/** A response or event with one version, or a list with several. */
interface Observation {
  atMs: number
  operation?: Operation
  event?: WatchEvent
}

const describeFloor = (floor: Floor): string => {
  if (floor.operation) return operationInWords(floor.operation)
  if (floor.event) return eventInWords(floor.event)
  return `revision ${floor.revision}`
}

/** Lists the responses and watch events that showed a version to a client, oldest first. */
const listObservations = (history: History): Observation[] => {
  const observations: Observation[] = []

  for (const op of history.operations) {
    if (op.outcome !== 'ok' || (op.kind === 'read' && op.observedValue === null)) continue
    if (op.kind === 'list' || op.kind === 'delete' || op.revision !== undefined) {
      observations.push({ atMs: op.endMs, operation: op })
    }
  }

  for (const event of history.watches) {
    if (isChangeEvent(event)) observations.push({ atMs: event.atMs, event })
  }

  return observations.sort((a, b) => a.atMs - b.atMs)
}

interface FloorTracker {
  floors: ReadonlyMap<string, Floor>
  floorsByPrefix: ReadonlyMap<string, ReadonlyMap<string, Floor>>
  applyObservation: (observation: Observation) => void
  startDelete: (op: Operation) => void
}

/** Tracks the floor of each key while the history is replayed in the order of time. */
const createFloorTracker = (history: History): FloorTracker => {
  /** The key's floor when each delete started. The delete's own revision must be higher. */
  const floorAtStart = new Map<Operation, number>()
  const floors = new Map<string, Floor>()
  /** The floors indexed by listed prefix, so that checking a list visits only its own keys. */
  const floorsByPrefix = new Map<string, Map<string, Floor>>()
  for (const op of history.operations) if (op.kind === 'list') floorsByPrefix.set(op.key, new Map())

  const raiseFloor = (
    key: string,
    revision: number,
    deleted: boolean,
    operation?: Operation,
    event?: WatchEvent,
  ): void => {
    const currentFloor = floors.get(key)
    if (currentFloor && revision <= currentFloor.revision) return

    const floor = {
      revision,
      deleted,
      ...(operation ? { operation } : {}),
      ...(event ? { event } : {}),
    }

    floors.set(key, floor)
    for (const [prefix, prefixFloors] of floorsByPrefix) {
      if (key.startsWith(prefix)) prefixFloors.set(key, floor)
    }
  }

  const applyObservation = ({ operation: op, event }: Observation): void => {
    if (event) {
      raiseFloor(event.key, event.revision, event.type === 'deleted', undefined, event)
    } else if (op?.kind === 'list') {
      for (const key in op.items) raiseFloor(key, op.items[key]?.revision ?? 0, false, op)
    } else if (op) {
      const revision = op.revision ?? (floorAtStart.get(op) ?? 0) + 0.5
      raiseFloor(op.key, revision, op.kind === 'delete', op)
    }
  }

  const startDelete = (op: Operation): void => {
    floorAtStart.set(op, floors.get(op.key)?.revision ?? 0)
  }

  return { floors, floorsByPrefix, applyObservation, startDelete }
}

/**
 * After a client has observed version r of a key, later reads return r or newer, and never a value
 * whose write had not started. Processes all responses, lists and watch events once, in the order
 * of time.
 */
export const checkReadsFresh = (
  history: History,
  committed: CommittedHistory,
  writesByKey: WriteIndex,
): PropertyVerdict => {
  const findings = new Findings('reads-fresh')
  const observations = listObservations(history)
  const { floors, floorsByPrefix, applyObservation, startDelete } = createFloorTracker(history)

  const mayBeDeleted = (key: string, floor: Floor, op: Operation): boolean => {
    if (floor.deleted) return true

    const versions = committed.keys.get(key) ?? []
    for (
      let i = versions.length - 1;
      i >= 0 && (versions[i]?.revision ?? 0) > floor.revision;
      i--
    ) {
      if (versions[i]?.value === null) return true
    }

    const floorWrite = floor.operation && isWrite(floor.operation) ? floor.operation : undefined

    return (writesByKey.get(key)?.deletes ?? []).some(
      (candidate) =>
        mayTakeEffect(candidate) &&
        candidate.startMs <= op.endMs &&
        candidate.revision === undefined &&
        (!floorWrite || canFollow(candidate, floorWrite)),
    )
  }

  const checkRead = (
    op: Operation,
    key: string,
    value: string | null | undefined,
    revision: number | undefined,
  ): void => {
    const floor = floors.get(key)
    if (typeof value === 'string') {
      const writes = writesByKey.get(key)?.byValue.get(value)?.filter(mayTakeEffect) ?? []
      const firstWrite = writes[0]
      if (firstWrite && writes.every((write) => write.startMs > op.endMs)) {
        findings.violated(
          () =>
            `Read before it was written: ${operationInWords(op)}; the write came later: ${operationInWords(firstWrite)}.`,
          [op, firstWrite],
        )
      }
    }

    if (!floor || op.mayLag) return

    if (value === null) {
      if (!mayBeDeleted(key, floor, op)) {
        findings.violated(
          () =>
            `Missing although acknowledged: first ${describeFloor(floor)}; then ${operationInWords(op)}, and no request deleted ${key}.`,
          [floor.operation, op],
          [floor.event],
        )
      }
    } else if (revision !== undefined && revision < floor.revision) {
      findings.violated(
        () =>
          `Stale: first ${describeFloor(floor)}; then ${operationInWords(op)}, which showed ${key} = ${valueInWords(value)} of revision ${revision}.`,
        [floor.operation, op],
        [floor.event],
      )
    }
  }

  const operationsByStart = history.operations.filter(
    (op) =>
      op.outcome === 'ok' && (op.kind === 'read' || op.kind === 'list' || op.kind === 'delete'),
  )
  operationsByStart.sort((a, b) => a.startMs - b.startMs)

  let readCount = 0
  let nextIndex = 0
  for (const op of operationsByStart) {
    let observation = observations[nextIndex]
    while (observation && observation.atMs < op.startMs) {
      applyObservation(observation)
      observation = observations[++nextIndex]
    }

    if (op.kind === 'delete') {
      startDelete(op)
      continue
    }

    readCount++
    if (op.kind === 'read') {
      findings.checked++
      checkRead(op, op.key, op.observedValue, op.revision)
      continue
    }

    const items = op.items ?? {}
    for (const [key, floor] of floorsByPrefix.get(op.key) ?? []) {
      findings.checked++
      const item = Object.hasOwn(items, key) ? items[key] : undefined

      // Most versions are new enough and need no further check.
      const mayBeStale = item === undefined ? !floor.deleted : item.revision < floor.revision
      if (mayBeStale) checkRead(op, key, item?.value ?? null, item?.revision)
    }
  }

  const summary = `${plainPlural(readCount, 'read')} against what had been acknowledged before`
  return findings.close(summary, readCount === 0 ? 'no read was recorded' : undefined)
}
