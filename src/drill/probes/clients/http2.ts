import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
  constants,
} from 'node:http2'
import { monotonicMs } from '../../../base/clock.js'
import { discardError, fallBackTo } from '../../../base/trace.js'
import type { Client, RetryOptions } from './clients.js'
import { causeOf, Failure, openTls, type Server, type Stage } from './connect.js'
import type { Request, Response } from './http1.js'

/** A streamed response. */
export interface Stream {
  status: number
  /** Why it ended: `closed` by the server, `reset`, ... */
  ended: Promise<string>
  close(): void
}

/**
 * Errors for requests that the server did not process. GOAWAY can arrive between any two requests.
 */
const unprocessed = new Set([
  'refused stream',
  'ERR_HTTP2_GOAWAY_SESSION',
  'ERR_HTTP2_INVALID_SESSION',
])

/**
 * One HTTP/2 session with health pings, which Node does not send itself: after `pingIdleMs` without
 * data, it sends a ping, and without a response within `pingMs`, it ends the session. Go clients do
 * the same, but later.
 */
export class Http2Client implements Client {
  #session: ClientHttp2Session | undefined
  #opening: Promise<ClientHttp2Session> | undefined
  readonly #open = new Set<ClientHttp2Session>()
  #closed = false

  constructor(
    private readonly server: Server,
    private readonly patience: RetryOptions,
  ) {}

  /**
   * Requests that the server rejected without processing them (RFC 9113, 8.7) are repeated once on
   * a new session, as in Go clients.
   */
  async call(request: Request, untilMs: number): Promise<Response> {
    try {
      return await this.#once(request, untilMs)
    } catch (error) {
      if (error instanceof Failure && unprocessed.has(error.reason)) {
        discardError(error)
        return await this.#once(request, untilMs)
      }

      throw error
    }
  }

  async #once(request: Request, untilMs: number): Promise<Response> {
    const session = await this.#sessionUntil(untilMs)
    const parts: Buffer[] = []
    return await new Promise((resolve, reject) => {
      const asked = new Asked(session, request, (part) => parts.push(part))
      const timer = setTimeout(() => asked.give('timeout'), Math.max(1, untilMs - monotonicMs()))
      asked.ended.then(
        () => {
          clearTimeout(timer)
          resolve({ status: asked.status, body: Buffer.concat(parts).toString('utf8'), keep: true })
        },
        (failure) => {
          clearTimeout(timer)
          reject(failure)
        },
      )
    })
  }

  /** Resolves with the response headers, which must arrive before `untilMs`. Throws Failure. */
  async stream(request: Request, untilMs: number, onData: (part: Buffer) => void): Promise<Stream> {
    const session = await this.#sessionUntil(untilMs)
    const asked = new Asked(session, request, onData)
    const timer = setTimeout(() => asked.give('timeout'), Math.max(1, untilMs - monotonicMs()))

    try {
      await asked.begun
    } finally {
      clearTimeout(timer)
    }

    const ended = asked.ended.then(
      () => 'closed',
      (failure: Failure) => failure.why,
    )

    return { status: asked.status, ended, close: () => asked.give('closed') }
  }

  close(): void {
    this.#closed = true
    for (const session of this.#open) session.destroy()
  }

  #sessionUntil(untilMs: number): Promise<ClientHttp2Session> {
    if (this.#closed) return Promise.reject(new Failure('connect', 'closed'))
    if (this.#session && !this.#session.closed && !this.#session.destroyed) {
      return Promise.resolve(this.#session)
    }

    this.#opening ??= this.#connect(untilMs).finally(() => {
      this.#opening = undefined
    })
    return this.#opening
  }

  async #connect(untilMs: number): Promise<ClientHttp2Session> {
    const socket = await openTls(this.server, 'h2', { connectMs: this.patience.connectMs, untilMs })
    const session = connectHttp2(`https://${this.server.serverName}`, {
      createConnection: () => socket,
    })
    this.#open.add(session)
    session.setMaxListeners(0)
    session.on('error', fallBackTo(undefined))

    session.on('goaway', () => {
      // Open streams may finish. New ones use a new session.
      if (this.#session === session) this.#session = undefined
      if (!session.destroyed) session.close()
    })

    const stopGuard = guard(session, this.patience, (onHeard) => socket.on('data', onHeard))
    session.on('close', () => {
      stopGuard()
      this.#open.delete(session)
      if (this.#session === session) this.#session = undefined
    })

    this.#session = session
    if (this.#closed) session.destroy()
    return session
  }
}

/**
 * Pings an idle session and ends it if there is no response. Returns a function that stops this.
 */
const guard = (
  session: ClientHttp2Session,
  patience: RetryOptions,
  onData: (heard: () => void) => void,
): (() => void) => {
  let heardMs = monotonicMs()
  let timer: NodeJS.Timeout | undefined
  onData(() => {
    heardMs = monotonicMs()
  })

  const wait = (): void => {
    timer = setTimeout(look, Math.max(10, patience.pingIdleMs - (monotonicMs() - heardMs)))
  }

  const look = (): void => {
    if (session.destroyed) return
    if (monotonicMs() - heardMs < patience.pingIdleMs) {
      wait()
      return
    }

    timer = setTimeout(() => session.destroy(), patience.pingMs)
    try {
      session.ping((error) => {
        clearTimeout(timer)
        if (error || session.destroyed) return session.destroy()
        heardMs = monotonicMs()
        wait()
      })
    } catch (error) {
      discardError(error)
      session.destroy()
    }
  }

  wait()
  return () => clearTimeout(timer)
}

/** One request on a session. `begun` and `ended` reject with a Failure. */
class Asked {
  status = 0
  #stage: Stage = 'send'
  #stream: ClientHttp2Stream | undefined
  #done = false
  #begin: () => void = () => undefined
  #failBegin: (failure: Failure) => void = () => undefined
  #end: () => void = () => undefined
  #failEnd: (failure: Failure) => void = () => undefined
  readonly begun = new Promise<void>((resolve, reject) => {
    this.#begin = resolve
    this.#failBegin = reject
  })
  readonly ended = new Promise<void>((resolve, reject) => {
    this.#end = resolve
    this.#failEnd = reject
  })

  constructor(session: ClientHttp2Session, request: Request, onData: (part: Buffer) => void) {
    this.begun.catch(fallBackTo(undefined))
    this.ended.catch(fallBackTo(undefined))

    const { method, path, host, body } = request
    try {
      this.#stream = session.request(
        {
          ':method': method,
          ':path': path,
          ':authority': host,
          accept: 'application/json',
          ...(body === undefined
            ? {}
            : { 'content-type': request.contentType ?? 'application/json' }),
        },
        { endStream: body === undefined },
      )
    } catch (error) {
      this.give(causeOf(error))
      return
    }

    const stream = this.#stream
    this.#stage = 'answer'
    stream.on('response', (headers) => {
      this.status = Number(headers[':status'])
      this.#stage = 'body'
      this.#begin()
    })

    stream.on('data', onData)
    stream.on('error', (error) => this.give(causeOf(error)))
    stream.on('close', () => {
      if (this.#done) return
      if (this.status === 0 || stream.rstCode !== constants.NGHTTP2_NO_ERROR) {
        return this.give('reset')
      }

      this.#done = true
      this.#end()
    })

    if (body !== undefined) stream.end(body)
  }

  give(cause: string): void {
    if (this.#done) return

    this.#done = true
    const failure = new Failure(this.#stage, cause)
    this.#failBegin(failure)
    this.#failEnd(failure)
    if (this.#stream && !this.#stream.destroyed) this.#stream.close(constants.NGHTTP2_CANCEL)
  }
}
