import { monotonicMs, pause } from '../../../base/clock.js'
import type { WatchEvent } from '../../history/types.js'
import type { RetryOptions } from './clients.js'
import { Failure, type Server } from './connect.js'
import { Http2Client } from './http2.js'
import { listPath, revisionOf, type Seen, watchPath } from './objects.js'

export interface WatcherOptions {
  name: string
  server: Server
  patience: RetryOptions
  totalMs: number
  namespace: string
  onEvent: (event: WatchEvent) => void
  /** Called for each delivered value. */
  onValue?: (value: string) => void
}

/** Messages other than events, such as the Status of an error, have no object. */
type Message = { type: string; object?: Seen & { code?: number } }

const typeOf: Record<string, WatchEvent['type']> = {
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
  readonly #client: Http2Client
  #set: string | undefined
  #seq = 0
  /** Last delivered revision. */
  #revision: number | undefined
  #stop: (() => void) | undefined
  #loop: Promise<void> = Promise.resolve()
  #down: { fromMs: number; toMs?: number; why: string }[] = []

  constructor(private readonly options: WatcherOptions) {
    this.#client = new Http2Client(options.server, options.patience)
  }

  get name(): string {
    return this.options.name
  }

  get revision(): number {
    return this.#revision ?? 0
  }

  /**
   * Why it was not connected at this time. Undefined = it was connected, or there is nothing to
   * watch.
   */
  downAt(atMs: number): string | undefined {
    return this.#down.findLast(
      (one) => one.fromMs <= atMs && (one.toMs === undefined || one.toMs > atMs),
    )?.why
  }

  /**
   * Watches another set. Returns true when the watch is open. Returns false if it is not open
   * within `withinMs`, and continues to try.
   */
  async begin(set: string, withinMs: number): Promise<boolean> {
    await this.#leave()
    this.#set = set
    this.#revision = undefined
    this.#down = [{ fromMs: monotonicMs(), why: 'not started' }]
    this.#loop = this.#run(set)

    const untilMs = monotonicMs() + withinMs
    while (this.#down.at(-1)?.toMs === undefined && monotonicMs() < untilMs) await pause(10)
    return this.#down.at(-1)?.toMs !== undefined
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
      await this.#leave()
      return false
    }

    const fromMs = monotonicMs()

    const untilMs = (): number => {
      const last = this.#down.at(-1)
      return last?.toMs === undefined
        ? fromMs + Math.max(openWithinMs, deliverWithinMs)
        : Math.max(fromMs, last.toMs) + deliverWithinMs
    }

    while (this.revision < revision && monotonicMs() < untilMs()) await pause(20)
    const complete = this.revision >= revision
    if (complete || this.#isUp()) {
      this.#record('ended', this.#set ? `${this.#set}-` : '', Math.max(revision, this.revision))
    }
    await this.#leave()

    return complete
  }

  close(): void {
    this.#set = undefined
    this.#stop?.()
    this.#client.close()
  }

  #isUp(): boolean {
    return this.#down.at(-1)?.toMs !== undefined
  }

  async #leave(): Promise<void> {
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
    let began = false
    while (this.#set === set) {
      try {
        if (this.#revision === undefined) {
          this.#revision = await this.#list(set)
          this.#record(began ? 'relisted' : 'started', `${set}-`, this.#revision)
          began = true
        } else {
          this.#record('resumed', `${set}-`, this.#revision)
        }

        this.#lost(await this.#watch(set, this.#revision))
      } catch (error) {
        this.#lost(error instanceof Failure ? error.why : (error as Error).message)
      }

      if (this.#set === set) await pause(retryMs)
    }
  }

  #lost(why: string): void {
    const last = this.#down.at(-1)
    // Repeated failed reconnections are one period without a watch, with the reason of the first
    // one.
    if (last && last.toMs === undefined) return

    this.#down.push({ fromMs: monotonicMs(), why })
    if (this.#down.length > 200) this.#down = this.#down.slice(-100)
  }

  async #list(set: string): Promise<number> {
    const { namespace, server, totalMs } = this.options
    const request = { method: 'GET', path: listPath(namespace, set, 1), host: server.serverName }
    const response = await this.#client.call(request, monotonicMs() + totalMs)
    if (response.status !== 200) throw new Error(`HTTP ${response.status}`)

    return revisionOf(JSON.parse(response.body) as Seen)
  }

  /** Runs until the watch ends, and returns the reason. */
  async #watch(set: string, from: number): Promise<string> {
    const { namespace, server, totalMs } = this.options
    let rest = ''
    let gone = false
    const decoder = new TextDecoder()

    const onData = (part: Buffer): void => {
      const lines = (rest + decoder.decode(part, { stream: true })).split('\n')
      rest = lines.pop() ?? ''
      for (const line of lines) {
        if (line !== '' && !this.#hear(JSON.parse(line) as Message)) gone = true
      }
    }

    const request = {
      method: 'GET',
      path: watchPath(namespace, set, from),
      host: server.serverName,
    }

    const stream = await this.#client.stream(request, monotonicMs() + totalMs, onData)
    this.#stop = stream.close
    if (stream.status === 200) {
      const last = this.#down.at(-1)
      if (last && last.toMs === undefined) last.toMs = monotonicMs()
    }

    if (this.#set !== set) stream.close()
    const why = await stream.ended
    this.#stop = undefined
    if (gone || stream.status === 410) this.#revision = undefined
    if (stream.status !== 200) return `HTTP ${stream.status}`

    return gone ? 'HTTP 410' : why
  }

  /** False = the server has deleted the history after the requested revision. */
  #hear({ type, object }: Message): boolean {
    if (object === undefined) return true
    if (type === 'ERROR') return object.code !== 410

    const revision = revisionOf(object)
    const kind = typeOf[type]
    if (kind) {
      this.#record(
        kind,
        object.metadata?.name ?? '',
        revision,
        kind === 'deleted' ? undefined : object.data?.v,
      )

      if (object.data?.v !== undefined && kind !== 'deleted') this.options.onValue?.(object.data.v)
    } else if (type === 'BOOKMARK') {
      this.#record('bookmark', '', revision)
    } else {
      return true
    }

    this.#revision = Math.max(this.#revision ?? 0, revision)
    return true
  }
}
