// One read for which several callers wait, each with its own deadline and signal.

import { describeTimeout } from '../base/describe-error.js'
import type { HttpRequest, HttpResponse } from './http-message.js'
import { type Phase, TransportError } from './transport.js'

/** How the sender of a read reports its progress. A read has no deadline of its own. */
export interface ReadProgress {
  /** The sender replaces it with the state of whatever the read waits for. */
  state: { phase: Phase }
  /** Aborts when no caller waits any longer, with the error of the last one. */
  readonly signal: AbortSignal
  /** The read is repeated, and may need a new connection. */
  onRepeat(): void
  onData(): void
  /** Set by the sender. It is called when the deadline of a caller has passed. */
  onTimeout?: () => void
}

type Caller = Pick<ReadProgress, 'onRepeat' | 'onData'>

const copyResponse = (response: HttpResponse): HttpResponse => ({
  ...response,
  headers: { ...response.headers },
  body: Buffer.from(response.body),
})

export class SharedRead {
  readonly #callers = new Set<Caller>()
  readonly #controller = new AbortController()
  readonly #progress: ReadProgress
  #isSettled = false
  readonly response: Promise<HttpResponse>

  constructor(
    private readonly endpoint: string,
    send: (progress: ReadProgress) => Promise<HttpResponse>,
  ) {
    this.#progress = {
      state: { phase: 'dial' },
      signal: this.#controller.signal,
      onRepeat: () => {
        for (const caller of this.#callers) caller.onRepeat()
      },
      onData: () => {
        for (const caller of this.#callers) caller.onData()
      },
    }

    this.response = send(this.#progress).finally(() => {
      this.#isSettled = true
    })
  }

  /** All callers have left before the response, so there will be none. */
  get isAbandoned(): boolean {
    return this.#controller.signal.aborted
  }

  /** Returns a copy of the response. Throws TransportError, or the reason of the signal. */
  wait(request: HttpRequest, deadlineMs: number, connectMs: number): Promise<HttpResponse> {
    if (this.#isSettled) return this.response.then(copyResponse)

    const { signal, resetDeadlineOnData } = request
    const startedMs = performance.now()

    return new Promise((resolve, reject) => {
      const leave = (): void => {
        clearTimeout(timer)
        clearTimeout(connectTimer)
        signal?.removeEventListener('abort', onAbort)
        this.#callers.delete(caller)
      }

      const fail = (error: unknown): void => {
        leave()
        reject(error)
        if (this.#callers.size === 0 && !this.#isSettled) this.#controller.abort(error)
      }

      const expire = (reason: string, timedOut: boolean): void => {
        const { phase } = this.#progress.state
        const elapsedMs = performance.now() - startedMs

        this.#progress.onTimeout?.()
        fail(new TransportError(phase, this.endpoint, reason, elapsedMs, { timedOut }))
      }

      const requireConnection = (): void => {
        const { phase } = this.#progress.state
        if (phase === 'dial') expire(describeTimeout(connectMs), false)
        if (phase === 'tls') expire(`no TLS handshake within ${connectMs} ms`, false)
      }

      const onAbort = (): void => fail(signal?.reason)
      const timer = setTimeout(() => expire(describeTimeout(deadlineMs), true), deadlineMs)
      const connectTimer = setTimeout(requireConnection, connectMs)
      const caller: Caller = {
        onRepeat: () => connectTimer.refresh(),
        onData: () => resetDeadlineOnData && timer.refresh(),
      }

      this.#callers.add(caller)
      signal?.addEventListener('abort', onAbort, { once: true })
      this.response.then((response) => {
        if (!this.#callers.has(caller)) return

        leave()
        resolve(copyResponse(response))
      }, fail)
    })
  }
}
