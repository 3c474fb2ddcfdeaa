import { type Instant, readClock } from '../base/clock.js'
import { discardError } from '../base/trace.js'
import { HttpClient } from '../client/http.js'
import type { HttpResponse } from '../client/http-message.js'
import { ApiError, parseApiError, parseJsonResponse } from '../client/kubernetes-error.js'
import type { Lease } from '../client/kubernetes-lease.js'
import { streamLines } from '../client/lines.js'
import type { Dial, TlsSource } from '../client/transport.js'
import { getMsBetween } from './clock.js'
import {
  buildAcquiredLease,
  buildReleasedLease,
  buildRenewedLease,
  getFencingToken,
  isReleased,
  parseLeaseHolder,
} from './lease-record.js'
import type { ElectionCandidate, Holder, Lock, Term } from './lock.js'
import { runTimedWatch } from './timed-watch.js'
import { withRetryJitter } from './timing.js'

export interface KubernetesLockOptions {
  host: string
  port: number
  serverName?: string
  tls?: TlsSource
  /** Called for each request, because service account tokens are rotated. */
  bearer?: () => string
  dial: Dial
  namespace: string
  name: string
  claimant: ElectionCandidate
  ttlMs: number
}

interface LeaseTerm extends Term {
  lease: Lease
}

const isConflict = (error: unknown): boolean => error instanceof ApiError && error.status === 409
const isNotFound = (error: unknown): boolean => error instanceof ApiError && error.status === 404

/**
 * A lock stored as a Kubernetes Lease. The Lease's timestamps are ignored: it counts as expired
 * once this process has seen it unchanged for `leaseDurationSeconds` on the local clock. The same
 * wait applies if it was deleted while held. Every write is conditional on the resourceVersion that
 * was read. Throws ApiError and TransportError.
 */
export class KubernetesLock implements Lock {
  readonly kind = 'kubernetes'
  readonly #http: HttpClient
  readonly #options: KubernetesLockOptions
  readonly #collection: string
  readonly #requestTimeoutMs: number
  /** The last observed state of the Lease, and when that state was first seen. */
  #observation:
    | { lease: Lease | undefined; version: string; at: Instant; holder: Holder | undefined }
    | undefined

  constructor(options: KubernetesLockOptions) {
    const { host, port, serverName, tls, dial } = options
    this.#options = options
    this.#requestTimeoutMs = Math.min(5000, Math.max(500, options.ttlMs / 2))
    this.#http = new HttpClient(
      { host, port, dial, ...(tls ? { tls } : {}), ...(serverName ? { serverName } : {}) },
      this.#requestTimeoutMs,
    )
    this.#collection = `/apis/coordination.k8s.io/v1/namespaces/${encodeURIComponent(options.namespace)}/leases`
  }

  get endpoint(): string {
    return this.#http.endpoint
  }

  get #path(): string {
    return `${this.#collection}/${encodeURIComponent(this.#options.name)}`
  }

  close(): void {
    this.#http.close()
  }

  #headers(): Record<string, string> {
    const { bearer } = this.#options
    return {
      accept: 'application/json',
      ...(bearer ? { authorization: `Bearer ${bearer()}` } : {}),
    }
  }

  #request(
    method: string,
    path: string,
    deadlineMs: number,
    body?: unknown,
  ): Promise<HttpResponse> {
    return this.#http.request({
      method,
      path,
      deadlineMs,
      headers: this.#headers(),
      ...(body ? { body } : {}),
    })
  }

  async #write(
    method: 'POST' | 'PUT',
    lease: Lease,
    deadlineMs = this.#requestTimeoutMs,
  ): Promise<Lease> {
    const path = `${method === 'POST' ? this.#collection : this.#path}?fieldManager=quorate-elect`
    return parseJsonResponse<Lease>(
      await this.#request(method, path, deadlineMs, lease),
      this.endpoint,
      `${method} ${this.#path}`,
    )
  }

  /** Reads the current state. Without a resourceVersion, the server makes a quorum read. */
  async #readLease(deadlineMs = this.#requestTimeoutMs): Promise<Lease | undefined> {
    const response = await this.#request('GET', this.#path, deadlineMs)
    try {
      return parseJsonResponse<Lease>(response, this.endpoint, `GET ${this.#path}`)
    } catch (error) {
      if (isNotFound(error)) return discardError(error)
      throw error
    }
  }

  async read({ deadlineMs }: { deadlineMs: number }): Promise<Holder | undefined> {
    return parseLeaseHolder(await this.#readLease(deadlineMs))
  }

  /** Records an observation of the Lease. Returns its holder and the time until it expires. */
  #observe(lease: Lease | undefined): { holder: Holder | undefined; leftMs: number } {
    const version = lease ? `${lease.metadata.uid} ${lease.metadata.resourceVersion}` : ''
    const now = readClock()
    if (this.#observation?.version !== version) {
      // If someone else deleted or cleared the Lease, the previous holder keeps running until it
      // notices, so it still counts as the holder.
      const holder =
        parseLeaseHolder(lease) ?? (isReleased(lease) ? undefined : this.#observation?.holder)
      this.#observation = { lease, version, at: now, holder }
    }

    const { holder } = this.#observation
    // If this process is the holder, the response to its write was lost. The elected command is not
    // running, so the lock counts as free.
    if (!holder || holder.instance === this.#options.claimant.instance) {
      return { holder: undefined, leftMs: 0 }
    }

    return {
      holder,
      leftMs: (holder.ttlMs ?? this.#options.ttlMs) - getMsBetween(this.#observation.at, now),
    }
  }

  async waitUntilFree(
    onHolder: (holder: Holder | undefined) => void,
    signal: AbortSignal,
  ): Promise<void> {
    for (;;) {
      signal.throwIfAborted()
      const { holder, leftMs: remainingMs } = this.#observe(await this.#readLease())
      onHolder(holder)
      if (!holder || remainingMs <= 0) return

      await this.#watchUntilFree(remainingMs, onHolder, signal)
    }
  }

  /**
   * Watches the Lease until it is free, or unchanged for its duration. Each renewal restarts this
   * time.
   */
  async #watchUntilFree(
    initialRemainingMs: number,
    onHolder: (holder: Holder | undefined) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const query = new URLSearchParams({
      watch: '1',
      fieldSelector: `metadata.name=${this.#options.name}`,
      resourceVersion: this.#observation?.lease?.metadata.resourceVersion ?? '',
    })

    const expiry = new AbortController()
    const onAbort = () => expiry.abort(signal.reason)
    signal.addEventListener('abort', onAbort, { once: true })

    let timer = setTimeout(() => expiry.abort(), initialRemainingMs + 1)
    try {
      await runTimedWatch(withRetryJitter(600_000), expiry.signal, async (watchSignal) => {
        const path = `${this.#collection}?${query}`
        const stream = await this.#http.stream({
          method: 'GET',
          path,
          headers: this.#headers(),
          signal: watchSignal,
          deadlineMs: this.#requestTimeoutMs,
        })

        for await (const line of streamLines(stream.chunks())) {
          if (stream.status !== 200) {
            throw parseApiError(stream.status, line, this.endpoint, `watch ${this.#path}`)
          }

          const event = JSON.parse(line) as { type: string; object: Lease }

          // The version is too old, or the server shuts down: list again.
          if (event.type === 'ERROR') return

          const { holder, leftMs: remainingMs } = this.#observe(
            event.type === 'DELETED' ? undefined : event.object,
          )
          onHolder(holder)
          if (!holder || remainingMs <= 0) return

          clearTimeout(timer)
          timer = setTimeout(() => expiry.abort(), remainingMs + 1)
        }
      })
    } catch (error) {
      if (!expiry.signal.aborted || signal.aborted) throw error
      discardError(error)
    } finally {
      clearTimeout(timer)
      signal.removeEventListener('abort', onAbort)
    }
  }

  async take(): Promise<Term | undefined> {
    const { namespace, name, claimant: candidate, ttlMs } = this.#options
    const previous = this.#observation?.lease
    const renewedAt = readClock()

    try {
      const lease = await this.#write(
        previous ? 'PUT' : 'POST',
        buildAcquiredLease(previous, { namespace, name }, candidate, ttlMs),
      )
      this.#observe(lease)

      const term: LeaseTerm = {
        token: getFencingToken(lease, this.endpoint),
        renewedAt,
        ttlMs,
        lease,
      }
      return term
    } catch (error) {
      if (isConflict(error) || (previous && isNotFound(error))) return discardError(error)
      throw error
    }
  }

  async renew(term: Term, { deadlineMs }: { deadlineMs: number }): Promise<Instant | 'lost'> {
    const leaseTerm = term as LeaseTerm
    const startMs = performance.now()
    const getRemainingMs = (): number =>
      Math.max(1, Math.round(deadlineMs - (performance.now() - startMs)))

    for (;;) {
      const startedAt = readClock()
      const timeoutMs = getRemainingMs()
      try {
        leaseTerm.lease = await this.#write(
          'PUT',
          buildRenewedLease(leaseTerm.lease, term.token),
          timeoutMs,
        )
        return startedAt
      } catch (error) {
        if (isNotFound(error)) {
          discardError(error)
          return 'lost'
        }

        if (!isConflict(error)) throw error

        discardError(error)
      }

      // The Lease has changed: by a renewal of this process whose response was lost, by a change of
      // its labels, or by the next holder.
      const current = await this.#readLease(getRemainingMs())
      if (!current || !this.#isHeldByThisProcess(current)) return 'lost'
      if (current.metadata.uid !== leaseTerm.lease.metadata.uid) return 'lost'

      leaseTerm.lease = current
    }
  }

  #isHeldByThisProcess(lease: Lease): boolean {
    return parseLeaseHolder(lease)?.instance === this.#options.claimant.instance
  }

  async release(): Promise<void> {
    const current = await this.#readLease()
    if (!current || !this.#isHeldByThisProcess(current)) return

    try {
      await this.#write('PUT', buildReleasedLease(current))
    } catch (error) {
      // Another process has it, or it was deleted. In both cases it is released.
      if (!isNotFound(error) && !isConflict(error)) throw error
      discardError(error)
    }
  }
}
