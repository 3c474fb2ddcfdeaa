import type {
  FinalState,
  History,
  Item,
  Operation,
  WatchEvent,
} from '../../../../src/drill/history/types.js'

export interface Simulation {
  seed: number
  operations: number
  clients: number
  /** Number of keys with concurrent writes. */
  registers: number
  /** Whether responses contain revisions, like those of Kubernetes and etcd. */
  revisions: boolean
  /** Probability that a response is lost, and that a request is rejected. */
  lost: number
  refused: number
}

/** Small and fast random numbers (mulberry32), always the same for the same seed. */
export const createMulberry32 = (seed: number): (() => number) => {
  let a = seed >>> 0
  return () => {
    a = (a + 0x6d2b79f5) >>> 0
    let t = a
    t = Math.imul(t ^ (t >>> 15), t | 1)
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61)

    return ((t ^ (t >>> 14)) >>> 0) / 4_294_967_296
  }
}

interface Change {
  key: string
  revision: number
  value: string | null
  created: boolean
  atMs: number
}

interface ScheduledTask {
  atMs: number
  run: () => void
}

/** A queue sorted by time. Entries with the same time keep their order. */
class TaskQueue {
  private heap: (ScheduledTask & { order: number })[] = []
  private order = 0

  add(atMs: number, run: () => void): void {
    const heap = this.heap
    heap.push({ atMs, run, order: this.order++ })
    for (let i = heap.length - 1; i > 0; ) {
      const parent = (i - 1) >> 1
      if (!this.before(i, parent)) break
      this.swap(i, parent)
      i = parent
    }
  }

  take(): ScheduledTask | undefined {
    const heap = this.heap
    const top = heap[0]
    const last = heap.pop()
    if (!top || !last || top === last) return top

    heap[0] = last
    for (let i = 0; ; ) {
      let earliest = i
      for (const child of [2 * i + 1, 2 * i + 2]) {
        if (child < heap.length && this.before(child, earliest)) earliest = child
      }
      if (earliest === i) return top

      this.swap(i, earliest)
      i = earliest
    }
  }

  private before(a: number, b: number): boolean {
    const first = this.heap[a]
    const second = this.heap[b]
    return (
      first !== undefined &&
      second !== undefined &&
      (first.atMs < second.atMs || (first.atMs === second.atMs && first.order < second.order))
    )
  }

  private swap(a: number, b: number): void {
    const first = this.heap[a]
    const second = this.heap[b]
    if (first && second) {
      this.heap[a] = second
      this.heap[b] = first
    }
  }
}

/**
 * Simulates concurrent clients of one linearizable store, with lost responses, late effects,
 * retries, stale reads and interrupted watches.
 */
export const simulate = (config: Simulation): History => {
  const random = createMulberry32(config.seed)
  const randomBelow = (n: number): number => Math.floor(random() * n)
  const queue = new TaskQueue()
  const store = new Map<string, Item>()
  const changes: Change[] = []
  const operations: Operation[] = []
  let revision = 100
  let startedCount = 0
  let uniqueKeyCount = 0

  const createdKeys: string[] = []

  const commit = (key: string, value: string | null, atMs: number): number => {
    revision++
    changes.push({ key, revision, value, created: !store.has(key), atMs })
    if (value === null) store.delete(key)
    else store.set(key, { value, revision })

    return revision
  }

  const createClient = (
    name: string,
    lastSeenItems: Map<string, Item>,
  ): ((atMs: number) => void) => {
    const next = (startMs: number): void => {
      if (startedCount >= config.operations) return

      const id = `o${++startedCount}`
      const register = `k/r-${randomBelow(config.registers)}`
      const roll = random()

      const op: Operation = {
        id,
        client: name,
        kind: 'read',
        key: register,
        startMs,
        endMs: 0,
        outcome: 'ok',
        endpoint: `cp-${1 + randomBelow(3)}`,
      }

      const base = lastSeenItems.get(register)
      if (roll < 0.25) {
        Object.assign(op, { kind: 'create', key: `k/u-${++uniqueKeyCount}`, value: `v-${id}` })
      } else if (roll < 0.55 && base) {
        Object.assign(op, { kind: 'update', value: `v-${id}` })
        if (config.revisions) op.expectedRevision = base.revision
        else if (random() < 0.5) op.expectedValue = base.value
      } else if (roll < 0.55) {
        Object.assign(op, { kind: 'create', value: `v-${id}` })
      } else if (roll < 0.6 && createdKeys.length > 0) {
        Object.assign(op, { kind: 'delete', key: createdKeys[randomBelow(createdKeys.length)] })
      } else if (roll < 0.63 && config.revisions) {
        Object.assign(op, { kind: 'list', key: config.operations > 2000 ? 'k/r-' : 'k/' })
      } else if (roll < 0.75 && createdKeys.length > 0) {
        op.key = createdKeys[randomBelow(createdKeys.length)] ?? register
      }

      attempt(op, 0)
    }

    const finish = (op: Operation, retries: number): void => {
      operations.push(op)
      if (op.outcome === 'unknown' && op.kind === 'create' && retries < 2 && random() < 0.6) {
        const retry: Operation = {
          ...op,
          id: `${op.id}'`,
          startMs: op.endMs + 1 + random() * 5,
          outcome: 'ok',
        }

        delete retry.error
        queue.add(retry.startMs, () => attempt(retry, retries + 1))
      } else {
        const atMs = op.endMs + 0.01 + random() * 20
        queue.add(atMs, () => next(atMs))
      }
    }

    const attempt = (op: Operation, retries: number): void => {
      const { startMs } = op
      if (op.kind === 'create' && op.key.startsWith('k/u-')) createdKeys.push(op.key)
      if (random() < config.refused) {
        Object.assign(op, {
          outcome: 'failed',
          endMs: startMs + random() * 3,
          error: 'connection refused',
        })

        queue.add(op.endMs, () => finish(op, retries))
        return
      }

      const isResponseLost = random() < config.lost
      const effectMs = startMs + random() * (isResponseLost ? 200 : 15)
      const endMs = isResponseLost ? startMs + 60 : effectMs + random() * 10

      if (!isResponseLost || random() < 0.6) {
        queue.add(effectMs, () => {
          const reply = applyOperation({ ...op }, effectMs)
          if (isResponseLost) return

          const completedOp = { ...reply, endMs }
          queue.add(endMs, () => {
            if (
              completedOp.outcome === 'ok' &&
              completedOp.revision !== undefined &&
              completedOp.kind !== 'delete'
            ) {
              lastSeenItems.set(completedOp.key, {
                value: completedOp.value ?? completedOp.observedValue ?? '',
                revision: completedOp.revision,
              })
            } else if (
              !config.revisions &&
              completedOp.outcome === 'ok' &&
              typeof (completedOp.value ?? completedOp.observedValue) === 'string'
            ) {
              lastSeenItems.set(completedOp.key, {
                value: completedOp.value ?? completedOp.observedValue ?? '',
                revision: 0,
              })
            } else if (completedOp.kind === 'read' && completedOp.observedValue === null) {
              lastSeenItems.delete(completedOp.key)
            }

            finish(completedOp, retries)
          })
        })
      }

      if (isResponseLost) {
        const timedOutOp: Operation = { ...op, outcome: 'unknown', endMs, error: 'timeout' }
        queue.add(endMs, () => finish(timedOutOp, retries))
      }
    }

    const applyOperation = (op: Operation, atMs: number): Operation => {
      const item = store.get(op.key)
      const refuse = (): Operation => ({ ...op, outcome: 'failed', error: 'conflict' })
      if (op.kind === 'create') {
        if (item) return refuse()
        const newRevision = commit(op.key, op.value ?? '', atMs)
        if (config.revisions) op.revision = newRevision
      } else if (op.kind === 'update') {
        if (op.expectedRevision !== undefined && item?.revision !== op.expectedRevision) {
          return refuse()
        }
        if (op.expectedValue !== undefined && item?.value !== op.expectedValue) return refuse()

        const newRevision = commit(op.key, op.value ?? '', atMs)
        if (config.revisions) op.revision = newRevision
      } else if (op.kind === 'delete') {
        if (!item) return refuse()
        const newRevision = commit(op.key, null, atMs)
        if (config.revisions && random() < 0.5) op.revision = newRevision
      } else if (op.kind === 'list') {
        op.storeRevision = revision
        op.items = Object.fromEntries([...store].filter(([key]) => key.startsWith(op.key)))
      } else {
        const staleChange =
          config.revisions && random() < 0.1
            ? changes.filter((change) => change.key === op.key)[0]
            : undefined
        if (staleChange?.value) {
          op.mayLag = true
          op.observedValue = staleChange.value
          op.revision = staleChange.revision
        } else {
          op.observedValue = item?.value ?? null
          if (config.revisions && item) op.revision = item.revision
          if (config.revisions && random() < 0.2) op.storeRevision = revision
        }
      }

      return op
    }

    return next
  }

  for (let i = 0; i < config.clients; i++) {
    const start = random() * 10
    const next = createClient(`c${i}`, new Map())
    queue.add(start, () => next(start))
  }

  let nowMs = 0
  for (let task = queue.take(); task; task = queue.take()) {
    nowMs = Math.max(nowMs, task.atMs)
    task.run()
  }

  const watches: WatchEvent[] = config.revisions
    ? ['w1', 'w2', 'w3'].flatMap((watcher) =>
        simulateWatch(watcher, changes, nowMs, revision, random),
      )
    : []
  const items = Object.fromEntries(store)
  const sources = ['apiserver cp-1', 'apiserver cp-2', 'etcd cp-1', 'etcd cp-2', 'etcd cp-3']
  const finals: FinalState[] = sources.map((source) => ({ source, revision, items: { ...items } }))

  const hashes = ['cp-1', 'cp-2', 'cp-3'].map((member) => ({
    member,
    revision,
    hash: `h${config.seed}`,
  }))

  return { operations, watches, finals, hashes }
}

const simulateWatch = (
  watcher: string,
  changes: readonly Change[],
  endMs: number,
  revision: number,
  random: () => number,
): WatchEvent[] => {
  const events: WatchEvent[] = []
  let seq = 0
  let atMs = 0
  let lastRevision = 100

  const push = (event: Omit<WatchEvent, 'watcher' | 'seq'>): void => {
    events.push({ watcher, seq: ++seq, ...event })
  }

  push({ type: 'started', key: 'k/', revision: lastRevision, atMs })
  for (let i = 0; i < changes.length; i++) {
    const change = changes[i]
    if (!change) break

    atMs = Math.max(atMs, change.atMs + random() * 8)
    const roll = random()
    if (roll < 0.01) {
      const skip = Math.floor(random() * 5)
      i = Math.min(changes.length - 1, i + skip)
      lastRevision = changes[i]?.revision ?? lastRevision
      atMs = Math.max(atMs, (changes[i]?.atMs ?? 0) + 1)
      push({ type: 'relisted', key: 'k/', revision: lastRevision, atMs })

      continue
    }

    if (roll < 0.03) push({ type: 'resumed', key: 'k/', revision: lastRevision, atMs })
    else if (roll < 0.06) push({ type: 'bookmark', key: 'k/', revision: lastRevision, atMs })
    lastRevision = change.revision

    const type = change.value === null ? 'deleted' : change.created ? 'added' : 'modified'
    push({
      type,
      key: change.key,
      revision: lastRevision,
      atMs,
      ...(change.value === null ? {} : { value: change.value }),
    })
  }

  push({ type: 'ended', key: 'k/', revision, atMs: Math.max(atMs, endMs) })
  return events
}
