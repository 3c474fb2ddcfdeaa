// The HTTP client under the Kubernetes, etcd and S3 clients. It tracks the phase of each call
// (dial, TLS, write, first byte, body), so that an error shows whether the server may have
// processed it.

import {
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  request as startRequest,
} from 'node:http'
import type { PeerCertificate } from 'node:tls'
import { isAfresh } from '../base/afresh.js'
import { describeError, describeTimeout } from '../base/describe-error.js'
import { readIdleMs } from '../base/idle-time.js'
import { discardError } from '../base/trace.js'
import { whileWaiting } from '../base/waiting.js'
import { type CallState, type Endpoint, EndpointAgent } from './connection.js'
import { DefaultDeadline } from './default-deadline.js'
import type { CallOptions, HttpRequest, HttpResponse } from './http-message.js'
import { minConnectMs, ReadChannel } from './read-channel.js'
import { isProbe, isRead, type ReadPass } from './read-pass.js'
import { ResponseBody } from './response-body.js'
import { type ReadProgress, SharedRead } from './shared-read.js'
import { describeRequest, traceRequest } from './trace-request.js'
import { type Phase, TransportError } from './transport.js'

/** A response whose body is streamed. Ends when the reader stops or the server closes it. */
export interface HttpStream {
  status: number
  headers: IncomingHttpHeaders
  /**
   * Throws TransportError in phase body after `idleMs` without data. Leaving the loop closes the
   * connection.
   */
  chunks(options?: { idleMs?: number }): AsyncGenerator<Buffer>
  close(): void
}

/** A request over HTTP/1.1, which may be a read that several callers wait for. */
type Http1Request = HttpRequest & { progress?: ReadProgress }

/** The longest delay of a timer. */
const noDeadlineMs = 2 ** 31 - 1

const getConnectMs = ({ connectMs }: CallOptions, deadlineMs: number): number =>
  connectMs ?? Math.max(1, Math.round(deadlineMs * 0.75))

/** With a string as the body, Node would also encode the bytes of the headers as UTF-8. */
const encodeBody = (body: unknown): Uint8Array | undefined => {
  if (body === undefined || body instanceof Uint8Array) return body

  return Buffer.from(typeof body === 'string' ? body : JSON.stringify(body))
}

/**
 * HTTP client for one endpoint, with reused connections. It uses HTTP/1.1, except for the reads of
 * a pass. Every call has a deadline, in milliseconds. Throws TransportError with the phase that
 * failed, or the reason of the caller's signal.
 */
export class HttpClient {
  readonly #agent: EndpointAgent
  #channel: ReadChannel | undefined
  readonly #defaultDeadline: DefaultDeadline
  readonly endpoint: string

  constructor(
    readonly target: Endpoint,
    readonly deadlineMs = 5000,
    slowDeadlineMs = deadlineMs,
  ) {
    this.#defaultDeadline = new DefaultDeadline(deadlineMs, slowDeadlineMs)
    this.#agent = new EndpointAgent(target)
    this.endpoint = `${target.host}:${target.port}`
  }

  /** The latest certificate of the server. Undefined before the first call and without TLS. */
  get peerCertificate(): PeerCertificate | undefined {
    return this.#agent.peer
  }

  /** The certificate of the server, if this round of the pass has made a complete handshake. */
  get freshCertificate(): PeerCertificate | undefined {
    return this.#channel?.freshCertificate
  }

  /** Whether `freshCertificate` is known, or will be after the next read. */
  get mayHaveFreshCertificate(): boolean {
    if (!this.target.pass || isAfresh()) return false

    return this.peerCertificate === undefined || this.freshCertificate !== undefined
  }

  close(): void {
    this.#channel?.close()
    this.#agent.destroy()
  }

  async request(options: HttpRequest): Promise<HttpResponse> {
    if (options.deadlineMs !== undefined) return await this.#route(options, options.deadlineMs)

    const deadlineMs = this.#defaultDeadline.currentMs
    try {
      return await this.#route({ ...options, deadlineMs }, deadlineMs)
    } catch (error) {
      this.#defaultDeadline.recordFailure(error)
      throw error
    }
  }

  async #route(options: HttpRequest, deadlineMs: number): Promise<HttpResponse> {
    const { pass } = this.target
    if (!pass) return await this.#requestOrRepeat(options)

    if (isRead(options)) {
      options.signal?.throwIfAborted()
      const connectMs = getConnectMs(options, deadlineMs)
      return await this.#whileWaiting(options, () =>
        this.#shareRead(pass, options, connectMs).wait(options, deadlineMs, connectMs),
      )
    }

    // A response that arrives during the write may show the state before it.
    pass.forget()
    return await this.#requestOrRepeat(options).finally(() => pass.forget())
  }

  /** Returns the same read if the pass has sent it already, or else sends it. */
  #shareRead(pass: ReadPass, options: HttpRequest, connectMs: number): SharedRead {
    const { round } = pass
    const reads = round.getReads(this)
    const key = JSON.stringify([options.method, options.path, options.headers, options.body])
    const known = isAfresh() ? undefined : reads.get(key)
    if (known && !known.isAbandoned) return known

    const drop = (): void => {
      if (reads.get(key) === read) reads.delete(key)
    }

    const read: SharedRead = new SharedRead(this.endpoint, async (progress) => {
      try {
        const response = await this.#sendRead(pass, options, connectMs, progress)
        if (!round.admit(response)) drop()
        return response
      } catch (error) {
        drop()
        throw error
      }
    })

    if (!isProbe(options)) reads.set(key, read)
    return read
  }

  async #sendRead(
    pass: ReadPass,
    options: HttpRequest,
    connectMs: number,
    progress: ReadProgress,
  ): Promise<HttpResponse> {
    // The deadlines are those of the callers, who abort the read when the last of them gives up.
    const sendOverHttp1 = (): Promise<HttpResponse> =>
      this.#requestOrRepeat({
        ...options,
        deadlineMs: noDeadlineMs,
        connectMs: Math.max(connectMs, minConnectMs),
        signal: progress.signal,
        progress,
      })
    if (options.headers?.connection === 'close') return await sendOverHttp1()

    const body = encodeBody(options.body)
    const headers = this.#buildHeaders(options, body)
    const path = (this.target.basePath ?? '') + options.path

    this.#channel ??= new ReadChannel(this.target, this.#agent, pass)
    const read = { method: options.method, path, headers, body, connectMs, sendOverHttp1 }
    return await this.#channel.send(read, progress)
  }

  #whileWaiting<T>(options: Http1Request, work: () => Promise<T>): Promise<T> {
    if (options.progress) return work()

    const { method, path, deadlineMs: withinMs = this.deadlineMs } = options
    const waitsFor = (): string => describeRequest(this.endpoint, method, path)
    return whileWaiting({ waitsFor, withinMs, isFallback: true }, work)
  }

  async #requestOrRepeat(options: Http1Request): Promise<HttpResponse> {
    const repeatable = options.repeatable ?? (options.method === 'GET' || options.method === 'HEAD')
    try {
      return await this.#requestOnce(options)
    } catch (error) {
      if (!(error instanceof TransportError) || error.timedOut) throw error

      // Drop the idle connections too. If the virtual IP has moved, they are all broken, and each
      // would fail one more request.
      this.#agent.closeIdle()
      // A server may close an idle connection just when a request starts. Nothing was processed, so
      // the request is sent once more.
      if (repeatable && error.reused) {
        discardError(error)
        return await this.#requestOnce(options)
      }

      throw error
    }
  }

  async #requestOnce(options: Http1Request): Promise<HttpResponse> {
    const startedIdleMs = readIdleMs()
    const call = await this.#whileWaiting(options, () => this.#start(options))

    // An API server checks the client certificate of a connection again for each request. If it has
    // expired, a new connection uses the renewed one. The request was not processed, so it is sent
    // once more.
    if (call.response.statusCode === 401 && call.reused) {
      call.done()
      call.response.destroy()
      return await this.#requestOnce(options)
    }

    const body = new ResponseBody()
    try {
      for await (const part of call.response as AsyncIterable<Buffer>) {
        body.add(part)
        options.progress?.onData()
        if (options.resetDeadlineOnData) call.extendDeadline()
      }
    } catch (error) {
      throw call.toCallError(error)
    } finally {
      call.done()
    }

    const ms = performance.now() - call.startedAt
    return {
      status: call.response.statusCode ?? 0,
      headers: call.response.headers,
      body: body.toBuffer(),
      ms,
      busyMs: ms - (readIdleMs() - startedIdleMs),
    }
  }

  /** The deadline applies until the response headers arrive, then `idleMs` of `chunks` applies. */
  async stream(options: HttpRequest): Promise<HttpStream> {
    const call = await this.#start(options)
    call.clearDeadline()

    const { response } = call

    const close = () => {
      call.done()
      response.destroy()
    }

    return {
      status: response.statusCode ?? 0,
      headers: response.headers,
      close,
      async *chunks({ idleMs } = {}) {
        let timer: NodeJS.Timeout | undefined

        const restartIdleTimer = () => {
          clearTimeout(timer)
          if (idleMs) timer = setTimeout(() => call.expire(`no data for ${idleMs} ms`), idleMs)
        }

        try {
          restartIdleTimer()
          for await (const chunk of response as AsyncIterable<Buffer>) {
            clearTimeout(timer)
            yield chunk
            restartIdleTimer()
          }
        } catch (error) {
          throw call.toCallError(error)
        } finally {
          clearTimeout(timer)
          close()
        }
      },
    }
  }

  #buildHeaders(options: HttpRequest, body: Uint8Array | undefined): OutgoingHttpHeaders {
    const headers: OutgoingHttpHeaders = {
      host: this.endpoint,
      ...this.target.headers,
      ...options.headers,
    }
    const token = this.target.getToken?.()
    if (token) headers.authorization = `Bearer ${token}`
    if (body === undefined) return headers

    headers['content-length'] = body.byteLength
    if (!('content-type' in headers)) headers['content-type'] = 'application/json'
    return headers
  }

  /** Sends the request, and resolves when the response headers have arrived. */
  #start(options: Http1Request): Promise<StartedCall> {
    const deadlineMs = options.deadlineMs ?? this.deadlineMs
    const connectMs = getConnectMs(options, deadlineMs)
    const startedAt = performance.now()
    const controller = new AbortController()
    const state: CallState = { phase: 'dial', connectMs, signal: controller.signal }
    const body = encodeBody(options.body)

    if (options.signal?.aborted) return Promise.reject(options.signal.reason)

    if (options.progress) options.progress.state = state

    const headers = this.#buildHeaders(options, body)
    const { host, port, basePath = '' } = this.target
    const request = startRequest({
      method: options.method,
      path: basePath + options.path,
      host,
      port,
      headers,
      agent: this.#agent,
      call: state,
    } as object)

    const span = traceRequest(this.endpoint, options.method, options.path)
    let status: number | undefined
    let abortReason: Error | undefined
    let rejectCall: (error: Error) => void = () => {}

    const abort = (error: Error) => {
      abortReason ??= error
      controller.abort(error)
      request.destroy(error)

      // A request that waits for a connection reports an abort only after the connection succeeds
      // or fails.
      rejectCall(abortReason)
    }

    const createError = (
      phase: Phase,
      reason: string,
      details: { cause?: unknown; timedOut?: boolean } = {},
    ): TransportError =>
      new TransportError(phase, this.endpoint, reason, performance.now() - startedAt, {
        ...details,
        reused: request.reusedSocket,
      })

    const expire = (reason: string) => abort(createError(state.phase, reason, { timedOut: true }))
    const timer = setTimeout(() => expire(describeTimeout(deadlineMs)), deadlineMs)
    const onAbort = () => abort(options.signal?.reason as Error)
    options.signal?.addEventListener('abort', onAbort, { once: true })
    const clearDeadline = () => clearTimeout(timer)

    const done = () => {
      span?.end(`status ${status}`)
      clearDeadline()
      options.signal?.removeEventListener('abort', onAbort)
    }

    const toCallError = (error: unknown): unknown => {
      const failure =
        abortReason ?? createError(state.phase, describeError(error), { cause: error })
      span?.fail(failure)
      return failure
    }

    return new Promise((resolve, reject) => {
      rejectCall = (error) => {
        span?.fail(error)
        done()
        reject(error)
      }

      request.on('error', (error) => {
        reject(toCallError(error))
        done()
      })
      request.on('socket', () => {
        state.phase = 'write'
      })
      request.on('finish', () => {
        if (state.phase === 'write') state.phase = 'first-byte'
      })

      request.on('response', (response) => {
        state.phase = 'body'
        status = response.statusCode
        resolve({
          response,
          reused: request.reusedSocket,
          startedAt,
          done,
          clearDeadline,
          extendDeadline: () => timer.refresh(),
          toCallError,
          expire,
        })
      })

      request.end(body)
    })
  }
}

/** A call whose response headers have arrived, and whose body is still to be read. */
interface StartedCall {
  response: IncomingMessage
  /** Whether the call uses a connection that an earlier request opened. */
  reused: boolean
  startedAt: number
  /** Finishes the trace span, and removes the timer and the abort listener. */
  done(): void
  clearDeadline(): void
  extendDeadline(): void
  /** Returns the reason why the call was aborted, or else the error as a TransportError. */
  toCallError(error: unknown): unknown
  /** Aborts the call as timed out. */
  expire(reason: string): void
}
