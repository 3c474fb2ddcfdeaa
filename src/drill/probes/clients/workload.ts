// Generates the reads and writes that drill/history/ later checks for consistency. A set is the
// group of ConfigMaps used during one fault. A register is one that is updated repeatedly.

import { monotonicMs } from '../../../base/clock.js'
import type { Operation } from '../../history/types.js'
import { type ConnectionTimeouts, createKeepAliveClient } from './clients.js'
import type { TlsTarget } from './connect.js'
import {
  buildListPath,
  getConfigMapsPath,
  getObjectRevision,
  renderProbeConfigMap,
} from './objects.js'
import { type RequestResult, sendAndClassify, wasServed } from './outcome.js'
import type { RequestClass } from './protocol.js'
import { countUpdate, createRegisters, type Register } from './registers.js'
import type { SampleBuffer } from './sample-buffer.js'
import { type WorkloadClient, WriterPool } from './writer-pool.js'

/**
 * The final write gives the revision that watchers must reach. If it does not succeed within this
 * time, the watches cannot be checked for completeness.
 */
const finalWriteTimeoutMs = 15_000

/** `served`: the API processed the request, even if another client was faster. */
type WriteResult = RequestResult & { served: boolean }

type WriteKind = 'create' | 'update' | 'delete'

const getResultRevision = ({ outcome, object }: RequestResult): number | undefined =>
  outcome === 'ok' && object ? getObjectRevision(object) : undefined

/** Whether the request failed before any of it reached the server. */
const wasNeverSent = ({ outcome, status }: RequestResult): boolean =>
  outcome === 'failed' && status === 0

export interface ConfigMapWorkloadOptions {
  server: TlsTarget
  /** The API servers for direct reads. */
  direct: readonly { name: string; server: TlsTarget }[]
  timeouts: ConnectionTimeouts
  totalMs: number
  namespace: string
  requestClass: RequestClass
  buffer: SampleBuffer
  onOperation: (operation: Operation) => void
  /** Called when a write starts. Watchers will receive this value. */
  onWriteStarted: (value: string) => void
  /** Called for each acknowledged write, which watchers must receive. */
  onAcknowledged: (revision: number) => void
}

/**
 * Writes and reads ConfigMaps and records each request as an Operation: compare-and-swap on a few
 * registers, creates, deletes, reads from all servers, lists. Open loop: if an operation hangs, its
 * client stays busy, and the next operation uses another client.
 */
export class ConfigMapWorkload {
  #set: string | undefined
  #registers: Register[] = []
  /** Names of ConfigMaps that are created once and later deleted, but never updated. */
  #disposableNames: string[] = []
  #writeCount = 0
  #readCount = 0
  #inFlight = 0
  readonly #writers: WriterPool
  readonly #readers: (WorkloadClient & { busy: boolean })[]

  constructor(private readonly options: ConfigMapWorkloadOptions) {
    const { server, direct, timeouts } = options
    this.#writers = new WriterPool(server, timeouts)
    this.#readers = [{ name: 'endpoint', server }, ...direct].map((target) => ({
      id: `reader-${target.name}`,
      endpoint: target.name,
      client: createKeepAliveClient(target.server, timeouts),
      lastUsedMs: 0,
      busy: false,
    }))
  }

  /** Starts with a new set of keys, named `<set>-...`. */
  begin(set: string): void {
    this.#set = set
    this.#writeCount = 0
    this.#registers = createRegisters(set)
    this.#disposableNames = []
  }

  /**
   * Ends the operations and waits for the last one. Returns the revision of a final write after all
   * of them.
   */
  async end(): Promise<number | undefined> {
    const set = this.#set
    this.#set = undefined
    if (set === undefined) return undefined

    while (this.#inFlight > 0) await new Promise((resolve) => setTimeout(resolve, 20))

    const untilMs = monotonicMs() + finalWriteTimeoutMs
    for (let i = 0; monotonicMs() < untilMs; i++) {
      const writer = this.#writers.take()
      if (!writer) return undefined

      const result = await this.#write(writer, set, 'create', `${set}-fence-${i}`)
      if (result.outcome === 'ok' && result.object) return getObjectRevision(result.object)

      await new Promise((resolve) => setTimeout(resolve, 250))
    }

    return undefined
  }

  write(dueMs: number): void {
    const set = this.#set
    if (set === undefined) return

    const { requestClass, buffer } = this.options
    const writer = this.#writers.take()
    if (!writer) {
      buffer.dropped++
      buffer.add({ ...requestClass, dueMs, endMs: dueMs, why: 'not sent', noVerdict: true })
      return
    }

    void this.#startNextWrite(writer, set).then((result) => {
      buffer.add({
        ...requestClass,
        dueMs,
        endMs: monotonicMs(),
        why: result.served ? '' : result.why,
      })
    })
  }

  /**
   * Reads in turn through the endpoint and from each API server. Skips those that have not
   * responded yet.
   */
  read(): void {
    const set = this.#set
    const reader = this.#readers[this.#readCount++ % this.#readers.length]
    if (set === undefined || !reader || reader.busy) return

    reader.busy = true
    void this.#startNextRead(reader, set).finally(() => {
      reader.busy = false
    })
  }

  /** Closes connections that were opened during an outage and are no longer needed. */
  closeIdle(): void {
    this.#writers.closeIdle()
  }

  close(): void {
    this.#writers.close()
    for (const reader of this.#readers) reader.client.close()
  }

  /** Of ten writes, six go to a register, three create a ConfigMap and one deletes a ConfigMap. */
  #startNextWrite(writer: WorkloadClient, set: string): Promise<WriteResult> {
    const turn = this.#writeCount % 10
    if (turn < 6) return this.#writeRegister(writer, set)

    const nameToDelete = turn === 9 ? this.#disposableNames.shift() : undefined
    if (nameToDelete) return this.#write(writer, set, 'delete', nameToDelete)

    return this.#createDisposable(writer, set)
  }

  #startNextRead(reader: WorkloadClient, set: string): Promise<void> {
    const id = `${set}-read-${this.#readCount}`
    const round = Math.floor(this.#readCount / this.#readers.length)

    // A list of hundreds of objects costs more than everything else, so it is rare. The servers
    // take turns.
    if (round % 25 === 24) return this.#list(reader, set, id)

    const unsureRegister =
      reader.endpoint === 'endpoint'
        ? this.#registers.find(({ revision }) => revision === 'unsure')
        : undefined
    const register = unsureRegister ?? this.#registers[round % this.#registers.length]
    if (!register) return Promise.resolve()

    // Every fifth round reads with resourceVersion=0, which may return stale data.
    const mayLag = round % 5 === 4
    return this.#read(reader, register, id, mayLag)
  }

  /** Updates a register with compare-and-swap, or creates it if it does not exist yet. */
  async #writeRegister(writer: WorkloadClient, set: string): Promise<WriteResult> {
    const writableRegisters = this.#registers.filter(
      ({ revision }) => revision === 'absent' || typeof revision === 'number',
    )
    const register =
      writableRegisters[(this.#writeCount * 7) % Math.max(1, writableRegisters.length)]
    if (!register) return await this.#createDisposable(writer, set)

    const expectedRevision = register.revision
    if (typeof expectedRevision !== 'number') {
      register.revision = 'creating'
      const result = await this.#write(writer, set, 'create', register.name)
      register.revision = getResultRevision(result) ?? (wasNeverSent(result) ? 'absent' : 'unsure')
      return result
    }

    const result = await this.#write(writer, set, 'update', register.name, expectedRevision)
    const newRevision = getResultRevision(result)
    if (newRevision !== undefined) {
      const knownRevision = typeof register.revision === 'number' ? register.revision : 0
      register.revision = Math.max(newRevision, knownRevision)
      countUpdate(register)
    } else if (register.revision === expectedRevision && !wasNeverSent(result)) {
      register.revision = 'unsure'
    }

    return result
  }

  async #createDisposable(writer: WorkloadClient, set: string): Promise<WriteResult> {
    const name = `${set}-u${this.#writeCount}`
    const result = await this.#write(writer, set, 'create', name)
    if (result.outcome === 'ok') this.#disposableNames.push(name)
    return result
  }

  async #write(
    writer: WorkloadClient,
    set: string,
    kind: WriteKind,
    key: string,
    expectedRevision?: number,
  ): Promise<WriteResult> {
    const id = `${set}-${this.#writeCount++}`
    const path = getConfigMapsPath(this.options.namespace)
    const operation = {
      id,
      client: writer.id,
      kind,
      key,
      endpoint: writer.endpoint,
      startMs: monotonicMs(),
    }

    this.#inFlight++
    if (kind !== 'delete') this.options.onWriteStarted(id)

    let result: RequestResult
    if (kind === 'delete') {
      result = await this.#send(writer, 'DELETE', `${path}/${key}`)
    } else if (kind === 'create') {
      result = await this.#send(writer, 'POST', path, renderProbeConfigMap(key, set, id))
    } else {
      result = await this.#send(
        writer,
        'PUT',
        `${path}/${key}`,
        renderProbeConfigMap(key, set, id, expectedRevision),
      )
    }
    this.#inFlight--

    const revision = kind === 'delete' ? undefined : getResultRevision(result)
    this.options.onOperation({
      ...operation,
      ...(kind === 'delete' ? {} : { value: id }),
      ...(expectedRevision === undefined ? {} : { expectedRevision }),
      endMs: monotonicMs(),
      outcome: result.outcome,
      ...(revision === undefined ? {} : { revision }),
      ...(result.why ? { error: result.why } : {}),
    })

    if (revision !== undefined) this.options.onAcknowledged(revision)
    this.#writers.release(writer, result.outcome)
    return { ...result, served: wasServed(result, kind) }
  }

  async #read(
    reader: WorkloadClient,
    register: Register,
    id: string,
    mayLag: boolean,
  ): Promise<void> {
    const { name } = register
    const startMs = monotonicMs()
    this.#inFlight++

    const query = mayLag ? '?resourceVersion=0' : ''
    const path = `${getConfigMapsPath(this.options.namespace)}/${name}${query}`
    const result = await this.#send(reader, 'GET', path)
    this.#inFlight--

    const hasResult = result.outcome === 'ok' || result.absent === true
    const revision = getResultRevision(result)
    this.options.onOperation({
      id,
      client: reader.id,
      kind: 'read',
      key: name,
      startMs,
      endMs: monotonicMs(),
      outcome: hasResult ? 'ok' : 'failed',
      ...(hasResult ? { observedValue: result.object?.data?.v ?? null } : { error: result.why }),
      ...(revision === undefined ? {} : { revision }),
      ...(mayLag ? { mayLag } : {}),
      endpoint: reader.endpoint,
    })

    if (register.revision === 'unsure' && register.name === name && hasResult && !mayLag) {
      register.revision = revision ?? 'absent'
    }
  }

  async #list(reader: WorkloadClient, set: string, id: string): Promise<void> {
    const startMs = monotonicMs()
    this.#inFlight++

    const result = await this.#send(reader, 'GET', buildListPath(this.options.namespace, set))
    this.#inFlight--

    const items = (result.object?.items ?? []).map((item) => [
      item.metadata?.name ?? '',
      { value: item.data?.v ?? '', revision: getObjectRevision(item) },
    ])

    this.options.onOperation({
      id,
      client: reader.id,
      kind: 'list',
      key: `${set}-`,
      startMs,
      endMs: monotonicMs(),
      outcome: result.outcome === 'ok' ? 'ok' : 'failed',
      ...(result.outcome === 'ok' && result.object
        ? { storeRevision: getObjectRevision(result.object), items: Object.fromEntries(items) }
        : {}),
      ...(result.why ? { error: result.why } : {}),
      endpoint: reader.endpoint,
    })
  }

  #send(
    sender: WorkloadClient,
    method: string,
    path: string,
    body?: string,
  ): Promise<RequestResult> {
    const { server, totalMs } = this.options
    return sendAndClassify(
      sender.client,
      { method, path, host: server.serverName, ...(body === undefined ? {} : { body }) },
      monotonicMs() + totalMs,
    )
  }
}
