import { monotonicMs } from '../../../base/clock.js'
import type { Operation } from '../../history/types.js'
import { keptConnection, type RetryOptions } from './clients.js'
import type { Server } from './connect.js'
import { collectionOf, configMap, listPath, revisionOf } from './objects.js'
import { queryOnce, type Reply, served } from './outcome.js'
import type { ClassHead } from './protocol.js'
import { countUpdate, newRegisters, type Register } from './registers.js'
import type { SampleBuffer } from './sample-buffer.js'
import { type Worker, Writers } from './writers.js'

/**
 * If the final write does not succeed within this time, the set has no end that could be checked.
 */
const fenceMs = 15_000

/** `served`: the API processed the request, even if another client was faster. */
type Written = Reply & { served: boolean }

export interface WorkOptions {
  server: Server
  /** The API servers for direct reads. */
  direct: readonly { name: string; server: Server }[]
  patience: RetryOptions
  totalMs: number
  namespace: string
  head: ClassHead
  buffer: SampleBuffer
  onOperation: (operation: Operation) => void
  /** Called when a write starts. Watchers will receive this value. */
  onBegun: (value: string) => void
  /** Called for each acknowledged write, which watchers must receive. */
  onAcknowledged: (revision: number) => void
}

/**
 * Writes and reads ConfigMaps and records each request as an Operation: compare-and-swap on a few
 * registers, creates, deletes, reads from all servers, lists. Open loop: if an operation hangs, its
 * client stays busy, and the next operation uses another client.
 */
export class Work {
  #set: string | undefined
  #registers: Register[] = []
  #singles: string[] = []
  #count = 0
  #reads = 0
  #underWay = 0
  readonly #writers: Writers
  readonly #readers: (Worker & { busy: boolean })[]

  constructor(private readonly options: WorkOptions) {
    const { server, direct, patience } = options
    this.#writers = new Writers(server, patience)
    this.#readers = [{ name: 'endpoint', server }, ...direct].map((to) => ({
      id: `reader-${to.name}`,
      endpoint: to.name,
      client: keptConnection(to.server, patience),
      usedMs: 0,
      busy: false,
    }))
  }

  /** Starts with a new set of keys, named `<set>-...`. */
  begin(set: string): void {
    this.#set = set
    this.#count = 0
    this.#registers = newRegisters(set)
    this.#singles = []
  }

  /**
   * Ends the operations and waits for the last one. Returns the revision of a final write after all
   * of them.
   */
  async end(): Promise<number | undefined> {
    const set = this.#set
    this.#set = undefined
    if (set === undefined) return undefined

    while (this.#underWay > 0) await new Promise((resolve) => setTimeout(resolve, 20))
    const untilMs = monotonicMs() + fenceMs
    for (let i = 0; monotonicMs() < untilMs; i++) {
      const worker = this.#writers.take()
      if (!worker) return undefined

      const reply = await this.#write(worker, set, 'create', `${set}-fence-${i}`)
      if (reply.outcome === 'ok' && reply.object) return revisionOf(reply.object)

      await new Promise((resolve) => setTimeout(resolve, 250))
    }

    return undefined
  }

  write(dueMs: number): void {
    const set = this.#set
    if (set === undefined) return

    const { head, buffer } = this.options
    const worker = this.#writers.take()
    if (!worker) {
      buffer.dropped++
      buffer.add({ ...head, dueMs, endMs: dueMs, why: 'not sent', noVerdict: true })
      return
    }

    const turn = this.#count % 10
    const single = turn === 9 ? this.#singles.shift() : undefined
    const job = single
      ? this.#write(worker, set, 'delete', single)
      : turn < 6
        ? this.#swap(worker, set)
        : this.#single(worker, set)

    void job.then((reply) => {
      buffer.add({ ...head, dueMs, endMs: monotonicMs(), why: reply.served ? '' : reply.why })
    })
  }

  /**
   * Reads in turn through the endpoint and from each API server. Skips those that have not
   * responded yet.
   */
  read(): void {
    const set = this.#set
    const reader = this.#readers[this.#reads++ % this.#readers.length]
    if (set === undefined || !reader || reader.busy) return

    reader.busy = true
    const round = Math.floor(this.#reads / this.#readers.length)
    const unsure =
      reader.endpoint === 'endpoint'
        ? this.#registers.find((candidate) => candidate.at === 'unsure')
        : undefined
    const register = unsure ?? this.#registers[round % this.#registers.length]

    // A list of hundreds of objects costs more than everything else, so it is rare. The servers
    // take turns.
    const id = `${set}-read-${this.#reads}`
    const job =
      round % 25 === 24
        ? this.#list(reader, set, id)
        : register
          ? this.#read(reader, register, id, round % 5 === 4)
          : Promise.resolve()

    void job.finally(() => {
      reader.busy = false
    })
  }

  /** Closes connections that were opened during an outage and are no longer needed. */
  tidy(): void {
    this.#writers.tidy()
  }

  close(): void {
    this.#writers.close()
    for (const reader of this.#readers) reader.client.close()
  }

  async #swap(worker: Worker, set: string): Promise<Written> {
    const ready = this.#registers.filter(
      (candidate) => candidate.at === 'absent' || typeof candidate.at === 'number',
    )
    const register = ready[(this.#count * 7) % Math.max(1, ready.length)]
    if (!register) return await this.#single(worker, set)

    const { at } = register
    if (typeof at !== 'number') {
      register.at = 'creating'
      const reply = await this.#write(worker, set, 'create', register.name)
      register.at =
        reply.object && reply.outcome === 'ok'
          ? revisionOf(reply.object)
          : reply.outcome === 'failed' && reply.status === 0
            ? 'absent'
            : 'unsure'

      return reply
    }

    const reply = await this.#write(worker, set, 'update', register.name, at)
    if (reply.outcome === 'ok' && reply.object) {
      register.at = Math.max(
        revisionOf(reply.object),
        typeof register.at === 'number' ? register.at : 0,
      )
      countUpdate(register)
    } else if (register.at === at && !(reply.outcome === 'failed' && reply.status === 0)) {
      register.at = 'unsure'
    }

    return reply
  }

  async #single(worker: Worker, set: string): Promise<Written> {
    const name = `${set}-u${this.#count}`
    const reply = await this.#write(worker, set, 'create', name)
    if (reply.outcome === 'ok') this.#singles.push(name)
    return reply
  }

  async #write(
    worker: Worker,
    set: string,
    kind: 'create' | 'update' | 'delete',
    key: string,
    expected?: number,
  ): Promise<Written> {
    const id = `${set}-${this.#count++}`
    const path = collectionOf(this.options.namespace)
    const base = {
      id,
      client: worker.id,
      kind,
      key,
      endpoint: worker.endpoint,
      startMs: monotonicMs(),
    }

    this.#underWay++
    if (kind !== 'delete') this.options.onBegun(id)

    const reply =
      kind === 'delete'
        ? await this.#ask(worker, 'DELETE', `${path}/${key}`)
        : kind === 'create'
          ? await this.#ask(worker, 'POST', path, configMap(key, set, id))
          : await this.#ask(worker, 'PUT', `${path}/${key}`, configMap(key, set, id, expected))

    this.#underWay--
    const revision =
      kind !== 'delete' && reply.outcome === 'ok' && reply.object
        ? revisionOf(reply.object)
        : undefined

    this.options.onOperation({
      ...base,
      ...(kind === 'delete' ? {} : { value: id }),
      ...(expected === undefined ? {} : { expectedRevision: expected }),
      endMs: monotonicMs(),
      outcome: reply.outcome,
      ...(revision === undefined ? {} : { revision }),
      ...(reply.why ? { error: reply.why } : {}),
    })

    if (revision !== undefined) this.options.onAcknowledged(revision)
    this.#writers.release(worker, reply.outcome)
    return { ...reply, served: served(reply, kind) }
  }

  async #read(reader: Worker, register: Register, id: string, mayLag: boolean): Promise<void> {
    const { name } = register
    const startMs = monotonicMs()
    this.#underWay++

    const path = `${collectionOf(this.options.namespace)}/${name}${mayLag ? '?resourceVersion=0' : ''}`
    const reply = await this.#ask(reader, 'GET', path)
    this.#underWay--

    const answered = reply.outcome === 'ok' || reply.absent === true
    const revision = reply.outcome === 'ok' && reply.object ? revisionOf(reply.object) : undefined
    this.options.onOperation({
      id,
      client: reader.id,
      kind: 'read',
      key: name,
      startMs,
      endMs: monotonicMs(),
      outcome: answered ? 'ok' : 'failed',
      ...(answered ? { observedValue: reply.object?.data?.v ?? null } : { error: reply.why }),
      ...(revision === undefined ? {} : { revision }),
      ...(mayLag ? { mayLag } : {}),
      endpoint: reader.endpoint,
    })

    if (register.at === 'unsure' && register.name === name && answered && !mayLag) {
      register.at = revision ?? 'absent'
    }
  }

  async #list(reader: Worker, set: string, id: string): Promise<void> {
    const startMs = monotonicMs()
    this.#underWay++

    const reply = await this.#ask(reader, 'GET', listPath(this.options.namespace, set))
    this.#underWay--

    const items = (reply.object?.items ?? []).map((item) => [
      item.metadata?.name ?? '',
      { value: item.data?.v ?? '', revision: revisionOf(item) },
    ])

    this.options.onOperation({
      id,
      client: reader.id,
      kind: 'list',
      key: `${set}-`,
      startMs,
      endMs: monotonicMs(),
      outcome: reply.outcome === 'ok' ? 'ok' : 'failed',
      ...(reply.outcome === 'ok' && reply.object
        ? { storeRevision: revisionOf(reply.object), items: Object.fromEntries(items) }
        : {}),
      ...(reply.why ? { error: reply.why } : {}),
      endpoint: reader.endpoint,
    })
  }

  #ask(worker: Worker, method: string, path: string, body?: string): Promise<Reply> {
    const { server, totalMs } = this.options
    return queryOnce(
      worker.client,
      { method, path, host: server.serverName, ...(body === undefined ? {} : { body }) },
      monotonicMs() + totalMs,
    )
  }
}
