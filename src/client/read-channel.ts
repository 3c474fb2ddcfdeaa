// Sends the reads of a pass to one endpoint: over one HTTP/2 connection, or over few connections if
// the server has only HTTP/1.1.

import type { OutgoingHttpHeaders } from 'node:http'
import type { PeerCertificate, TLSSocket } from 'node:tls'
import { describeError } from '../base/describe-error.js'
import { readIdleMs, setIdleTimeout } from '../base/idle-time.js'
import { discardError } from '../base/trace.js'
import { unlessAborted } from '../base/unless-aborted.js'
import type { CallState, Endpoint, EndpointAgent } from './connection.js'
import type { HttpResponse } from './http-message.js'
import { Http2Connection, StreamLostError } from './http2-connection.js'
import type { ReadPass, Round } from './read-pass.js'
import type { ReadProgress } from './shared-read.js'
import { traceRequest } from './trace-request.js'
import { TransportError } from './transport.js'

/** Callers wait for a connection as long as each of them wants. This only ends a stale attempt. */
export const minConnectMs = 10_000
/** An API server with `--goaway-chance` can refuse the same read several times in a row. */
const maxAttempts = 6
/** How long a read waits for an HTTP/1.1 connection that is in use, before it opens another. */
const maxQueueMs = 50

export interface ChannelRead {
  method: string
  path: string
  headers: OutgoingHttpHeaders
  body: Uint8Array | undefined
  connectMs: number
  sendOverHttp1(): Promise<HttpResponse>
}

/** A connection that is being opened, and that is given up when no read waits for it. */
interface Opening {
  call: CallState
  controller: AbortController
  done: Promise<void>
  waiting: number
}

export class ReadChannel {
  readonly #endpoint: string
  readonly #connections = new Set<Http2Connection>()
  #current: Http2Connection | undefined
  #opening: Opening | undefined
  #hasHttp2: boolean
  #handshake: { round: WeakRef<Round>; peer: PeerCertificate } | undefined
  #closeCount = 0

  /** The reads that wait for an HTTP/1.1 connection, and how many connections are in use. */
  readonly #queue = new Set<() => void>()
  #http1Reads = 0
  #http1Limit = 1

  constructor(
    target: Endpoint,
    private readonly agent: EndpointAgent,
    private readonly pass: ReadPass,
  ) {
    this.#endpoint = `${target.host}:${target.port}`
    this.#hasHttp2 = target.tls !== undefined
  }

  /** The certificate of a complete handshake since the pass last forgot its responses. */
  get freshCertificate(): PeerCertificate | undefined {
    return this.#handshake?.round.deref() === this.pass.round ? this.#handshake.peer : undefined
  }

  close(): void {
    this.#closeCount++
    this.#opening?.controller.abort(new Error('the client was closed'))
    for (const connection of this.#connections) connection.close()
  }

  /** Throws TransportError, or the reason of the signal. */
  async send(read: ChannelRead, progress: ReadProgress): Promise<HttpResponse> {
    const closeCount = this.#closeCount
    const startedMs = performance.now()

    for (let attempt = 1; this.#hasHttp2; attempt++) {
      const span = traceRequest(this.#endpoint, read.method, read.path)
      let isReused = false

      try {
        const connection = await this.#connect(read.connectMs, progress)
        if (!connection) {
          span?.end('no HTTP/2')
          break
        }

        isReused = connection.isUsed
        const response = await this.#sendOverHttp2(connection, read, progress)
        span?.end(`status ${response.status}`)

        // An API server checks the client certificate of a connection again for each request. If
        // it has expired, a new connection uses the renewed one.
        if (response.status !== 401 || !isReused || attempt > 1) return response
        connection.retire()
      } catch (cause) {
        const { signal, state } = progress
        const elapsedMs = performance.now() - startedMs
        const error = signal.aborted
          ? signal.reason
          : new TransportError(state.phase, this.#endpoint, describeError(cause), elapsedMs, {
              cause,
              reused: isReused,
            })
        span?.fail(error)

        // A server may close an idle connection just when a request starts.
        const mayRepeat =
          cause instanceof StreamLostError ? attempt < maxAttempts : isReused && attempt === 1
        if (!mayRepeat || signal.aborted || closeCount !== this.#closeCount) throw error
        discardError(error)
      }

      progress.onRepeat()
    }

    return await this.#sendOverHttp1(read, progress)
  }

  async #sendOverHttp2(
    connection: Http2Connection,
    { method, path, headers: { host, ...headers }, body }: ChannelRead,
    progress: ReadProgress,
  ): Promise<HttpResponse> {
    progress.signal.throwIfAborted()
    progress.state = { phase: 'write' }
    progress.onTimeout = () => connection.suspect()

    const startedMs = performance.now()
    const startedIdleMs = readIdleMs()
    const head = { ':method': method, ':path': path, ':authority': host, ...headers }
    const response = await connection.send(head, body, progress)

    const ms = performance.now() - startedMs
    return { ...response, ms, busyMs: ms - (readIdleMs() - startedIdleMs) }
  }

  /** Returns undefined if the server has no HTTP/2. */
  async #connect(connectMs: number, progress: ReadProgress): Promise<Http2Connection | undefined> {
    if (this.#current?.acceptsReads) return this.#current

    progress.signal.throwIfAborted()
    if (!this.#opening || this.#opening.call.signal.aborted) this.#opening = this.#open(connectMs)
    const opening = this.#opening

    opening.waiting++
    progress.state = opening.call
    try {
      await unlessAborted(opening.done, progress.signal)
      progress.signal.throwIfAborted()
    } finally {
      if (--opening.waiting === 0 && progress.signal.aborted) {
        opening.controller.abort(progress.signal.reason)
      }
    }

    return this.#hasHttp2 ? this.#current : undefined
  }

  #open(connectMs: number): Opening {
    const controller = new AbortController()
    const round = new WeakRef(this.pass.round)
    const call: CallState = {
      phase: 'dial',
      connectMs: Math.max(connectMs, minConnectMs),
      signal: controller.signal,
    }

    const adopt = (socket: TLSSocket): void => {
      // A resumed session does not show the certificate that the server has now.
      if (!socket.isSessionReused()) this.#handshake = { round, peer: socket.getPeerCertificate() }

      if (socket.alpnProtocol !== 'h2') {
        this.#hasHttp2 = false
        this.agent.adopt(socket)
        return
      }

      const onClose = (): void => void this.#connections.delete(connection)
      const connection: Http2Connection = new Http2Connection(this.#endpoint, socket, onClose)
      this.#connections.add(connection)
      this.#current = connection
    }

    const done = this.agent
      .open(call, ['h2', 'http/1.1'])
      .then((socket) => adopt(socket as TLSSocket))
      .finally(() => {
        if (this.#opening?.call === call) this.#opening = undefined
      })

    return { call, controller, done, waiting: 0 }
  }

  async #sendOverHttp1(read: ChannelRead, progress: ReadProgress): Promise<HttpResponse> {
    progress.state = { phase: 'write' }
    const closeCount = this.#closeCount

    await this.#waitForHttp1Connection()
    try {
      if (closeCount !== this.#closeCount) {
        throw new TransportError('write', this.#endpoint, 'the client was closed', 0)
      }

      progress.onRepeat()
      return await read.sendOverHttp1()
    } finally {
      this.#http1Reads--
      // The agent takes the connection back only after the end of the response has been handled.
      setImmediate(() => {
        const [next] = this.#queue
        if (this.#http1Reads < this.#http1Limit) next?.()
      })
    }
  }

  #waitForHttp1Connection(): Promise<void> {
    return new Promise((resolve) => {
      const start = (): void => {
        cancel()
        this.#queue.delete(start)
        this.#http1Limit = Math.max(this.#http1Limit, ++this.#http1Reads)
        resolve()
      }

      const cancel = setIdleTimeout(start, maxQueueMs)
      if (this.#http1Reads < this.#http1Limit) start()
      else this.#queue.add(start)
    })
  }
}
