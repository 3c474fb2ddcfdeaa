import { monotonicMs, pause } from '../../../base/clock.js'
import type { Status } from '../../../client/kubernetes-object.js'
import { LineSplitter } from '../../../machine/output.js'
import type { WatchEvent } from '../../history/types.js'
import type { ConnectionTimeouts } from './clients.js'
import { RequestFailure, type TlsTarget } from './connect.js'
import { createHttp1StreamingClient, type StreamingClient } from './http1-stream.js'
import { Http2Client } from './http2.js'
import { buildListPath, buildWatchPath, getObjectRevision, type ProbeObject } from './objects.js'

export interface WatcherOptions {
  name: string
  server: TlsTarget
  timeouts: ConnectionTimeouts
  totalMs: number
  namespace: string
  onEvent: (event: WatchEvent) => void
  /** Called for each delivered value. */
  onValue?: (value: string) => void
}

/** Messages other than events, such as the Status of an error, have no object. */
type WatchMessage = { type: string; object?: ProbeObject & Pick<Status, 'code'> }

const eventTypes: Record<string, WatchEvent['type']> = {
  ADDED: 'added',
  MODIFIED: 'modified',
  DELETED: 'deleted',
}

/** Pause between two attempts, so that the watcher does not add load to a failing server. */
const retryMs = 50

/**
 * An open watch over one set of objects, like that of a controller: lists, watches from that
 * revision, continues from the last revision after a lost connection, and lists again after 410
 * Gone. Records all events. Uses HTTP/2 with ping to detect an unresponsive server.
 */
export class Watcher {
  readonly #client: StreamingClient
  #set: string | undefined
  #seq = 0
  /** Last delivered revision. */
  #revision: number | undefined
  #stop: (() => void) | undefined
  #loop: Promise<void> = Promise.resolve()
  #outages: { fromMs: number; toMs?: number; reason: string }[] = []

  constructor(private readonly options: WatcherOptions) {
    const { server, timeouts } = options
    this.#client = server.lacksHttp2
      ? createHttp1StreamingClient(server, timeouts)
      : new Http2Client(server, timeouts)
  }

  get name(): string {
    return this.options.name
  }

  get revision(): number {
    return this.#revision ?? 0
  }

  /**
   * The reason why the watch was not connected at this time. Undefined = it was connected, or there
   * is nothing to watch.
   */
  getDisconnectReason(atMs: number): string | undefined {
    return this.#outages.findLast(
      (outage) => outage.fromMs <= atMs && (outage.toMs === undefined || outage.toMs > atMs),
    )?.reason
  }

  /**
   * Watches another set. Returns true when the watch is open. Returns false if it is not open
   * within `withinMs`, and continues to try.
   */
  async begin(set: string, withinMs: number): Promise<boolean> {
    await this.#stopWatching()
    this.#set = set
    this.#revision = undefined
    this.#outages = [{ fromMs: monotonicMs(), reason: 'not started' }]
    this.#loop = this.#run(set)

    const untilMs = monotonicMs() + withinMs
    while (!this.#isConnected() && monotonicMs() < untilMs) await pause(10)
    return this.#isConnected()
  }

  /**
   * Waits until everything up to `revision` was delivered. Undefined = the last revision is
   * unknown, so no end is recorded. If the watch is open but does not deliver everything, the end
   * is recorded anyway, so that the missing events count as a violation. If it does not open in
   * time, no end is recorded.
   */
  async end(
    revision: number | undefined,
    { openWithinMs, deliverWithinMs }: { openWithinMs: number; deliverWithinMs: number },
  ): Promise<boolean> {
    if (revision === undefined) {
      await this.#stopWatching()
      return false
    }

    const fromMs = monotonicMs()

    const getDeadlineMs = (): number => {
      const lastOutage = this.#outages.at(-1)
      return lastOutage?.toMs === undefined
        ? fromMs + Math.max(openWithinMs, deliverWithinMs)
        : Math.max(fromMs, lastOutage.toMs) + deliverWithinMs
    }

    while (this.revision < revision && monotonicMs() < getDeadlineMs()) await pause(20)

    const isComplete = this.revision >= revision
    if (isComplete || this.#isConnected()) {
      this.#record('ended', this.#set ? `${this.#set}-` : '', Math.max(revision, this.revision))
    }
    await this.#stopWatching()

    return isComplete
  }

  close(): void {
    this.#set = undefined
    this.#stop?.()
    this.#client.close()
  }

  #isConnected(): boolean {
    return this.#outages.at(-1)?.toMs !== undefined
  }

  async #stopWatching(): Promise<void> {
    this.#set = undefined
    this.#stop?.()
    await this.#loop
  }

  #record(type: WatchEvent['type'], key: string, revision: number, value?: string): void {
    const { name, onEvent } = this.options
    const event = {
      watcher: name,
      seq: ++this.#seq,
      type,
      key,
      ...(value === undefined ? {} : { value }),
      revision,
      atMs: monotonicMs(),
    }

    onEvent(event)
  }

  async #run(set: string): Promise<void> {
    let hasStarted = false
    while (this.#set === set) {
      try {
        if (this.#revision === undefined) {
          this.#revision = await this.#list(set)
          this.#record(hasStarted ? 'relisted' : 'started', `${set}-`, this.#revision)
          hasStarted = true
        } else {
          this.#record('resumed', `${set}-`, this.#revision)
        }

        this.#recordOutage(await this.#watch(set, this.#revision))
      } catch (error) {
        this.#recordOutage(error instanceof RequestFailure ? error.why : (error as Error).message)
      }

      if (this.#set === set) await pause(retryMs)
    }
  }

  #recordOutage(reason: string): void {
    const lastOutage = this.#outages.at(-1)
    // Repeated failed reconnections are one period without a watch, with the reason of the first
    // one.
    if (lastOutage && lastOutage.toMs === undefined) return

    this.#outages.push({ fromMs: monotonicMs(), reason })
    if (this.#outages.length > 200) this.#outages = this.#outages.slice(-100)
  }

  async #list(set: string): Promise<number> {
    const { namespace, server, totalMs } = this.options
    const request = {
      method: 'GET',
      path: buildListPath(namespace, set, 1),
      host: server.serverName,
    }
    const response = await this.#client.call(request, monotonicMs() + totalMs)
    if (response.status !== 200) throw new Error(`HTTP ${response.status}`)

    return getObjectRevision(JSON.parse(response.body) as ProbeObject)
  }

  /** Runs until the watch ends, and returns the reason. */
  async #watch(set: string, fromRevision: number): Promise<string> {
    const { namespace, server, totalMs } = this.options
    let isExpired = false

    const lines = new LineSplitter((line) => {
      if (line && !this.#handleMessage(JSON.parse(line) as WatchMessage)) isExpired = true
    })
    const onData = (chunk: Buffer): void => lines.push(chunk)

    const request = {
      method: 'GET',
      path: buildWatchPath(namespace, set, fromRevision),
      host: server.serverName,
    }

    const stream = await this.#client.stream(request, monotonicMs() + totalMs, onData)
    this.#stop = stream.close
    if (stream.status === 200) {
      const lastOutage = this.#outages.at(-1)
      if (lastOutage && lastOutage.toMs === undefined) lastOutage.toMs = monotonicMs()
    }

    if (this.#set !== set) stream.close()
    const endReason = await stream.ended
    this.#stop = undefined

    if (isExpired || stream.status === 410) this.#revision = undefined
    if (stream.status !== 200) return `HTTP ${stream.status}`

    return isExpired ? 'HTTP 410' : endReason
  }

  /** Returns false if the server has deleted the history after the requested revision. */
  #handleMessage({ type, object }: WatchMessage): boolean {
    if (object === undefined) return true
    if (type === 'ERROR') return object.code !== 410

    const revision = getObjectRevision(object)
    const eventType = eventTypes[type]
    if (eventType) {
      const value = eventType === 'deleted' ? undefined : object.data?.v
      this.#record(eventType, object.metadata?.name ?? '', revision, value)
      if (value !== undefined) this.options.onValue?.(value)
    } else if (type === 'BOOKMARK') {
      this.#record('bookmark', '', revision)
    } else {
      return true
    }

    this.#revision = Math.max(this.#revision ?? 0, revision)
    return true
  }
}
