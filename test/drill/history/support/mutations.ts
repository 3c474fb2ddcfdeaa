import type {
  History,
  Operation,
  PropertyId,
  WatchEvent,
} from '../../../../src/drill/history/types.js'

export interface Mutation {
  name: string
  /** At least one of these properties must be violated. */
  caughtBy: PropertyId[]
  revisions: boolean
  /** Damages the history in place. Returns false if this history has no suitable position. */
  damage: (history: History, random: () => number) => boolean
}

const pick = <T>(items: readonly T[], random: () => number): T | undefined =>
  items[Math.floor(random() * items.length)]

const isAcknowledgedWrite = (op: Operation): boolean =>
  op.outcome === 'ok' && (op.kind === 'create' || op.kind === 'update')

const isChangeEvent = (event: WatchEvent): boolean =>
  event.type === 'added' || event.type === 'modified' || event.type === 'deleted'

/** Renumbers the events of a watcher, as if it had received them in this order. */
const renumber = (history: History, watcher: string): void => {
  let seq = 0
  for (const event of history.watches) if (event.watcher === watcher) event.seq = ++seq
}

const isNeverDeleted = (history: History, key: string): boolean =>
  !history.operations.some((op) => op.kind === 'delete' && op.key === key)

const isOverwritten = (history: History, write: Operation): boolean =>
  history.operations.some(
    (op) =>
      op !== write &&
      op.key === write.key &&
      op.outcome !== 'failed' &&
      (op.kind === 'update' || op.kind === 'create'),
  )

/** Acknowledged creates that were certainly not replaced or removed. */
const findSurvivingWrites = (history: History): Operation[] =>
  history.operations.filter(
    (op) =>
      isAcknowledgedWrite(op) && isNeverDeleted(history, op.key) && !isOverwritten(history, op),
  )

/**
 * Pairs of acknowledged writes of one key. The second one started after the first had ended, and
 * each value was written once.
 */
const findSuccessiveWrites = (history: History): [Operation, Operation][] => {
  const writes = history.operations.filter(isAcknowledgedWrite)
  return writes.flatMap((a) =>
    writes
      .filter((b) => b.key === a.key && b.startMs > a.endMs)
      .map((b): [Operation, Operation] => [a, b]),
  )
}

const pickFinalState = (history: History, random: () => number) => pick(history.finals, random)

const editWatchEvents = (
  history: History,
  event: WatchEvent | undefined,
  applyEdit: (index: number, events: WatchEvent[]) => void,
): boolean => {
  if (!event) return false
  applyEdit(history.watches.indexOf(event), history.watches)
  renumber(history, event.watcher)
  return true
}

export const mutations: Mutation[] = [
  {
    name: 'an acknowledged write is missing at one source',
    caughtBy: ['acknowledged-writes-present'],
    revisions: true,
    damage: (history, random) => {
      const op = pick(findSurvivingWrites(history), random)
      const final = pickFinalState(history, random)
      if (!op || !final) return false

      delete final.items[op.key]
      return true
    },
  },
  {
    name: 'an acknowledged write is missing everywhere, responses without revisions',
    caughtBy: ['acknowledged-writes-present'],
    revisions: false,
    damage: (history, random) => {
      const op = pick(findSurvivingWrites(history), random)
      if (!op) return false
      for (const final of history.finals) delete final.items[op.key]
      return true
    },
  },
  {
    name: 'an acknowledged write appears only in the record of its client',
    caughtBy: ['acknowledged-writes-present'],
    revisions: true,
    damage: (history, random) => {
      const op = pick(findSurvivingWrites(history), random)
      if (!op) return false

      for (const final of history.finals) delete final.items[op.key]
      history.watches = history.watches.filter((watch) => watch.key !== op.key)
      for (const watcher of ['w1', 'w2', 'w3']) renumber(history, watcher)
      history.operations = history.operations.filter(
        (operation) => operation === op || operation.key !== op.key,
      )
      for (const operation of history.operations) {
        if (operation.items) delete operation.items[op.key]
      }

      return true
    },
  },
  {
    name: 'a member falls back to an older version',
    caughtBy: ['acknowledged-writes-present'],
    revisions: true,
    damage: (history, random) => {
      const pair = pick(findSuccessiveWrites(history), random)
      const final = pickFinalState(history, random)
      if (!pair || !final?.items[pair[0].key]) return false

      final.items[pair[0].key] = { value: pair[0].value ?? '', revision: pair[0].revision ?? 0 }
      return true
    },
  },
  {
    name: 'a source ends before an acknowledged write',
    caughtBy: ['acknowledged-writes-present'],
    revisions: true,
    damage: (history, random) => {
      const final = pickFinalState(history, random)
      const revision = Math.max(
        0,
        ...history.operations.filter(isAcknowledgedWrite).map((op) => op.revision ?? 0),
      )
      if (!final || revision === 0) return false

      final.revision = revision - 1
      return true
    },
  },
  {
    name: 'two acknowledged writes swap revisions',
    caughtBy: ['revisions-monotone', 'one-content-per-revision'],
    revisions: true,
    damage: (history, random) => {
      const writes = history.operations.filter(isAcknowledgedWrite)
      const pair = pick(
        writes.flatMap((a) =>
          writes.filter((b) => b.startMs > a.endMs).map((b): [Operation, Operation] => [a, b]),
        ),
        random,
      )

      const [a, b] = pair ?? []
      if (a?.revision === undefined || b?.revision === undefined) {
        return false
      }
      ;[a.revision, b.revision] = [b.revision, a.revision]

      // Without other records of the two writes, only their times remain.
      history.watches = []
      history.finals = []
      for (const op of history.operations) delete op.items
      return true
    },
  },
  {
    name: 'two acknowledged writes swap values',
    caughtBy: ['one-content-per-revision', 'writes-applied-once'],
    revisions: true,
    damage: (history, random) => {
      const pair = pick(findSuccessiveWrites(history), random)
      const wasWatched = history.watches.some(
        (watch) => watch.revision === pair?.[0].revision && isChangeEvent(watch),
      )
      if (!pair || !wasWatched) {
        return false
      }
      ;[pair[0].value, pair[1].value] = [pair[1].value ?? '', pair[0].value ?? '']

      return true
    },
  },
  {
    name: 'a stale read',
    caughtBy: ['reads-fresh'],
    revisions: true,
    damage: (history, random) => {
      const pair = pick(findSuccessiveWrites(history), random)
      if (!pair) return false

      const [old, newer] = pair
      const read = history.operations.find(
        (op) =>
          op.kind === 'read' &&
          op.outcome === 'ok' &&
          !op.mayLag &&
          op.key === old.key &&
          op.startMs > newer.endMs,
      )

      if (!read || old.revision === undefined) return false

      read.observedValue = old.value ?? ''
      read.revision = old.revision
      return true
    },
  },
  {
    name: 'a stale read without revisions',
    caughtBy: ['register-linearizable'],
    revisions: false,
    damage: (history, random) => {
      const pair = pick(findSuccessiveWrites(history), random)
      if (!pair) return false

      const [old, newer] = pair
      const read = history.operations.find(
        (op) =>
          op.kind === 'read' &&
          op.outcome === 'ok' &&
          op.key === old.key &&
          op.startMs > newer.endMs,
      )

      const writes = history.operations.filter(
        (op) => op.key === old.key && op.value === old.value && op.outcome !== 'failed',
      )
      if (!read || writes.length !== 1) return false

      read.observedValue = old.value ?? ''
      return true
    },
  },
  {
    name: 'a read finds nothing where a write was acknowledged',
    caughtBy: ['reads-fresh'],
    revisions: true,
    damage: (history, random) => {
      const read = pick(
        history.operations.filter(
          (op) =>
            op.kind === 'read' &&
            op.outcome === 'ok' &&
            !op.mayLag &&
            isNeverDeleted(history, op.key) &&
            history.operations.some(
              (write) =>
                isAcknowledgedWrite(write) && write.key === op.key && write.endMs < op.startMs,
            ),
        ),
        random,
      )

      if (!read) return false

      read.observedValue = null
      delete read.revision
      return true
    },
  },
  {
    name: 'a list leaves an acknowledged write out',
    caughtBy: ['reads-fresh'],
    revisions: true,
    damage: (history, random) => {
      for (const list of history.operations.filter((op) => op.items)) {
        const op = pick(
          findSurvivingWrites(history).filter((write) => write.endMs < list.startMs),
          random,
        )
        if (!op || !list.items) continue

        delete list.items[op.key]
        return true
      }

      return false
    },
  },
  {
    name: 'a read sees a write that had not begun',
    caughtBy: ['reads-fresh'],
    revisions: true,
    damage: (history, random) => {
      const read = pick(
        history.operations.filter((op) => op.kind === 'read' && op.outcome === 'ok'),
        random,
      )

      const later = history.operations.find(
        (op) =>
          isAcknowledgedWrite(op) &&
          op.key === read?.key &&
          op.startMs > read.endMs &&
          history.operations.filter(
            (operation) => operation.key === op.key && operation.value === op.value,
          ).length === 1,
      )

      if (!read || later?.revision === undefined) return false

      read.observedValue = later.value ?? ''
      read.revision = later.revision
      return true
    },
  },
  {
    name: 'a watch event arrives twice',
    caughtBy: ['watch-ordered'],
    revisions: true,
    damage: (history, random) =>
      editWatchEvents(
        history,
        pick(history.watches.filter(isChangeEvent), random),
        (index, events) => {
          const event = events[index]
          if (event) events.splice(index, 0, { ...event })
        },
      ),
  },
  {
    name: 'a watch event never arrives',
    caughtBy: ['watch-complete'],
    revisions: true,
    damage: (history, random) => {
      const acknowledgedRevisions = new Set(
        history.operations.filter(isAcknowledgedWrite).map((op) => op.revision),
      )
      return editWatchEvents(
        history,
        pick(
          history.watches.filter(
            (watch) => isChangeEvent(watch) && acknowledgedRevisions.has(watch.revision),
          ),
          random,
        ),
        (index, events) => events.splice(index, 1),
      )
    },
  },
  {
    name: 'events are lost across a reconnection',
    caughtBy: ['watch-complete'],
    revisions: true,
    damage: (history, random) => {
      const acknowledgedRevisions = new Set(
        history.operations.filter(isAcknowledgedWrite).map((op) => op.revision),
      )
      const eventsAfterResume = history.watches.filter((watch, i) => {
        const before = history.watches[i - 1]
        return (
          isChangeEvent(watch) &&
          acknowledgedRevisions.has(watch.revision) &&
          before?.type === 'resumed' &&
          before.watcher === watch.watcher
        )
      })

      return editWatchEvents(history, pick(eventsAfterResume, random), (index, events) =>
        events.splice(index, 1),
      )
    },
  },
  {
    name: 'the last event of a watch never arrives',
    caughtBy: ['watch-complete'],
    revisions: true,
    damage: (history) => {
      const acknowledgedRevisions = new Set(
        history.operations.filter(isAcknowledgedWrite).map((op) => op.revision),
      )
      const last = history.watches.find(
        (watch, i) =>
          isChangeEvent(watch) &&
          acknowledgedRevisions.has(watch.revision) &&
          history.watches[i + 1]?.type === 'ended' &&
          watch.watcher === 'w1',
      )

      return editWatchEvents(history, last, (index, events) => events.splice(index, 1))
    },
  },
  {
    name: 'two watch events are swapped',
    caughtBy: ['watch-ordered'],
    revisions: true,
    damage: (history, random) => {
      const candidates = history.watches.filter((watch, i) => {
        const next = history.watches[i + 1]
        return (
          isChangeEvent(watch) &&
          next !== undefined &&
          isChangeEvent(next) &&
          next.watcher === watch.watcher
        )
      })

      return editWatchEvents(history, pick(candidates, random), (index, events) => {
        const [a, b] = [events[index], events[index + 1]]
        if (a && b) events.splice(index, 2, b, a)
      })
    },
  },
  {
    name: 'a watch event carries another value',
    caughtBy: ['one-content-per-revision', 'refused-writes-absent'],
    revisions: true,
    damage: (history, random) => {
      const acknowledgedRevisions = new Set(
        history.operations.filter(isAcknowledgedWrite).map((op) => op.revision),
      )
      const event = pick(
        history.watches.filter(
          (watch) => watch.value !== undefined && acknowledgedRevisions.has(watch.revision),
        ),
        random,
      )
      const other = pick(
        history.operations.filter((op) => isAcknowledgedWrite(op) && op.value !== event?.value),
        random,
      )
      if (!event || other?.value === undefined) return false

      event.value = other.value
      return true
    },
  },
  {
    name: 'two updates of one version both succeed',
    caughtBy: ['compare-and-swap-chain'],
    revisions: true,
    damage: (history, random) => {
      const op = pick(
        history.operations.filter(
          (operation) =>
            operation.kind === 'update' &&
            operation.outcome === 'ok' &&
            operation.expectedRevision !== undefined,
        ),
        random,
      )

      if (!op) return false

      const endMs = Math.max(...history.operations.map((operation) => operation.endMs))
      const revision = Math.max(...history.finals.map((final) => final.revision)) + 1
      history.operations.push({
        ...op,
        id: 'fork',
        client: 'late',
        value: 'v-fork',
        startMs: endMs + 1,
        endMs: endMs + 2,
        revision,
      })

      return true
    },
  },
  {
    name: 'two swaps of one value both succeed, responses without revisions',
    caughtBy: ['register-linearizable'],
    revisions: false,
    damage: (history, random) => {
      const op = pick(
        history.operations.filter(
          (operation) =>
            operation.kind === 'update' &&
            operation.outcome === 'ok' &&
            operation.expectedValue !== undefined,
        ),
        random,
      )

      if (!op) return false

      const writesOfExpectedValue = history.operations.filter(
        (operation) =>
          operation.key === op.key &&
          operation.value === op.expectedValue &&
          operation.outcome !== 'failed',
      )
      if (writesOfExpectedValue.length !== 1) return false

      history.operations.push({
        ...op,
        id: 'fork',
        client: 'late',
        value: 'v-fork',
        startMs: op.endMs + 1,
        endMs: op.endMs + 2,
      })

      return true
    },
  },
  {
    name: 'a create succeeds for an existing key',
    caughtBy: ['compare-and-swap-chain'],
    revisions: true,
    damage: (history, random) => {
      const op = pick(findSurvivingWrites(history), random)
      if (!op) return false

      const endMs = Math.max(...history.operations.map((operation) => operation.endMs))
      const revision = Math.max(...history.finals.map((final) => final.revision)) + 1
      history.operations.push({
        ...op,
        id: 'twin',
        kind: 'create',
        value: 'v-twin',
        startMs: endMs + 1,
        endMs: endMs + 2,
        revision,
      })

      return true
    },
  },
  {
    name: 'a refused write appears in the final state',
    caughtBy: ['refused-writes-absent'],
    revisions: true,
    damage: (history, random) => {
      const op = pick(
        history.operations.filter(
          (operation) =>
            operation.outcome === 'failed' &&
            operation.value !== undefined &&
            !history.operations.some(
              (other) => other.value === operation.value && other.outcome !== 'failed',
            ),
        ),
        random,
      )

      const final = pickFinalState(history, random)
      if (!op || op.value === undefined || !final) return false

      final.items[op.key] = { value: op.value, revision: final.revision }
      return true
    },
  },
  {
    name: 'a value that nobody wrote is read',
    caughtBy: ['refused-writes-absent'],
    revisions: false,
    damage: (history, random) => {
      const read = pick(
        history.operations.filter((op) => op.kind === 'read' && op.outcome === 'ok'),
        random,
      )
      if (!read) return false

      read.observedValue = 'v-from-nowhere'
      return true
    },
  },
  {
    name: 'a write without a response takes effect twice',
    caughtBy: ['writes-applied-once'],
    revisions: true,
    damage: (history, random) => {
      const op = pick(
        history.operations.filter(
          (operation) =>
            operation.outcome === 'unknown' &&
            operation.value !== undefined &&
            history.watches.some((event) => event.value === operation.value) &&
            history.operations.filter(
              (other) => other.value === operation.value && other.outcome !== 'failed',
            ).length === 1,
        ),
        random,
      )

      const endEvent = history.watches.find((watch) => watch.type === 'ended')
      if (!op || op.value === undefined || !endEvent) return false

      const duplicate: WatchEvent = {
        ...endEvent,
        type: 'modified',
        key: op.key,
        value: op.value,
        revision: endEvent.revision + 1,
        seq: endEvent.seq + 1,
      }

      history.watches.push(duplicate)
      return true
    },
  },
  {
    name: 'a deleted key comes back',
    caughtBy: ['acknowledged-writes-present'],
    revisions: true,
    damage: (history, random) => {
      const deletion = pick(
        history.operations.filter(
          (op) => op.kind === 'delete' && op.outcome === 'ok' && op.revision !== undefined,
        ),
        random,
      )

      const write = history.operations.find(
        (op) =>
          isAcknowledgedWrite(op) &&
          op.key === deletion?.key &&
          (op.revision ?? 0) < (deletion?.revision ?? 0) &&
          op.revision !== undefined,
      )

      const final = pickFinalState(history, random)
      if (!deletion || !write || !final) return false

      final.items[deletion.key] = { value: write.value ?? '', revision: write.revision ?? 0 }
      return true
    },
  },
  {
    name: 'the hash of one member differs',
    caughtBy: ['hashes-equal'],
    revisions: true,
    damage: (history, random) => {
      const hash = pick(history.hashes, random)
      if (!hash) return false
      hash.hash = 'different'
      return true
    },
  },
]
