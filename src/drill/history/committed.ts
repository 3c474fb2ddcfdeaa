import type { History, Operation, WatchEvent } from './types.js'

/** One version of a key, with the first record that contains it. */
export interface Version {
  key: string
  revision: number
  /** null = deleted; undefined = not in the record. */
  value: string | null | undefined
  /** The source: an operation id, a watcher, a final source. */
  source: string
  operation?: Operation
  event?: WatchEvent
}

/** Two records that contradict each other about one revision. */
export interface Contradiction {
  first: Version
  second: Version
}

/** All committed changes that are known from acknowledgements, reads, watches and final states. */
export interface CommittedHistory {
  /** Versions of each key, ascending by revision. */
  keys: Map<string, Version[]>
  /** All versions, ascending by revision. */
  all: Version[]
  contradictions: Contradiction[]
  /** How many times a version appeared in a record, including repetitions. */
  observations: number
}

export const isWrite = (op: Operation): boolean =>
  op.kind === 'create' || op.kind === 'update' || op.kind === 'delete'

/** Whether the event delivers a change of a key, as opposed to the progress of the watch. */
export const isChangeEvent = (event: WatchEvent): boolean =>
  event.type === 'added' || event.type === 'modified' || event.type === 'deleted'

const getResultingValue = (op: Operation): Version['value'] => {
  if (op.kind === 'delete') return null
  return op.kind === 'read' ? op.observedValue : op.value
}

const isContradiction = (first: Version, second: Version): boolean => {
  if (first.key !== second.key) return true
  return first.value !== undefined && second.value !== undefined && first.value !== second.value
}

const isFromWrite = ({ operation }: Version): boolean =>
  operation !== undefined && isWrite(operation)

/**
 * Combines every record that contains a revision into the committed history. etcd gives every
 * change its own revision, so two records with different values or keys for one revision are a
 * contradiction; the first record is kept.
 */
export const buildCommittedHistory = (history: History): CommittedHistory => {
  const byRevision = new Map<number, Version>()
  const contradictions: Contradiction[] = []
  let observations = 0

  const addVersion = (version: Version): void => {
    observations++
    const existing = byRevision.get(version.revision)
    if (!existing) {
      byRevision.set(version.revision, version)
      return
    }

    if (isContradiction(existing, version)) {
      contradictions.push({ first: existing, second: version })
      return
    }

    // The acknowledged write is the best evidence of a version, and a known value is better than an
    // unknown one.
    if (existing.value === undefined) existing.value = version.value
    if (version.operation && isFromWrite(version) && !isFromWrite(existing)) {
      existing.operation = version.operation
    }

    if (version.event && !existing.event) existing.event = version.event
  }

  for (const op of history.operations) {
    if (op.outcome !== 'ok') continue

    const source = op.id
    if (op.kind === 'list') {
      for (const key in op.items) {
        const item = op.items[key]
        if (!item) continue

        const existing = byRevision.get(item.revision)
        // Lists repeat most of their items, so known versions are only counted.
        if (existing?.key === key && existing.value === item.value) observations++
        else addVersion({ key, ...item, source, operation: op })
      }
    } else if (op.revision !== undefined) {
      const value = getResultingValue(op)
      // A read of a missing key has at most the store's revision, which is no version of that key.
      if (!(op.kind === 'read' && value === null)) {
        addVersion({ key: op.key, revision: op.revision, value, source, operation: op })
      }
    }
  }

  for (const event of history.watches) {
    const { key, revision } = event
    const source = `watcher ${event.watcher}`
    if (event.type === 'deleted') {
      addVersion({ key, revision, value: null, source, event })
    } else if (event.type === 'added' || event.type === 'modified') {
      addVersion({ key, revision, value: event.value, source, event })
    }
  }

  for (const final of history.finals) {
    for (const [key, item] of Object.entries(final.items)) {
      addVersion({ key, revision: item.revision, value: item.value, source: final.source })
    }
  }

  const allVersions = [...byRevision.values()].sort((a, b) => a.revision - b.revision)
  const keys = new Map<string, Version[]>()
  for (const version of allVersions) {
    const versions = keys.get(version.key)
    if (versions) versions.push(version)
    else keys.set(version.key, [version])
  }

  return { keys, all: allVersions, contradictions, observations }
}

/** Index of the first version with a revision above `revision`. */
export const findFirstIndexAbove = (versions: readonly Version[], revision: number): number => {
  let low = 0
  let high = versions.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((versions[middle]?.revision ?? 0) > revision) high = middle
    else low = middle + 1
  }

  return low
}
