import { type Instant, pause, readClock } from '../base/clock.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { type EtcdError, parseEtcdError, parseEtcdResponse } from '../client/etcd-error.js'
import {
  encodeCompare,
  encodeRangeRequest,
  type KeyValue,
  parseKeyValue,
  type RawKeyValue,
} from '../client/etcd-kv.js'
import { encodeBytes, parseInt64 } from '../client/etcd-value.js'
import { watchKeys } from '../client/etcd-watch.js'
import { HttpClient } from '../client/http.js'
import type { Dial, TlsSource } from '../client/transport.js'
import { ProblemError, problemError } from '../model/problem.js'
import type { ElectionCandidate, Holder, Lock, Term } from './lock.js'
import { runTimedWatch } from './timed-watch.js'
import { withRetryJitter } from './timing.js'

export interface EtcdLockOptions {
  endpoints: readonly { host: string; port: number }[]
  /** Plain HTTP is used if this is absent. */
  tls?: TlsSource
  dial: Dial
  /** Key of the lock. */
  key: string
  claimant: ElectionCandidate
  ttlMs: number
  /** Deadline of a request while the lock is not held. */
  requestMs?: number
}

interface EtcdTerm extends Term {
  leaseId: string
}

interface LockValue extends Holder {
  leaseId?: string
}

const parseLockValue = (kv: KeyValue): LockValue => {
  const token = String(kv.createRevision)
  try {
    return { ...(JSON.parse(kv.value.toString('utf8')) as LockValue), token }
  } catch (error) {
    discardError(error)
    return { identity: kv.value.toString('utf8').slice(0, 200), token }
  }
}

const withoutLease = ({ leaseId: _, ...holder }: LockValue): Holder => holder

const leasePollMs = 200

/**
 * A lock stored as a single etcd key with a lease. It is acquired in a transaction that requires
 * the key not to exist. The fencing token is the key's create revision, which etcd never reuses.
 * Throws EtcdError and TransportError; after either, the next request uses the next endpoint.
 */
export class EtcdLock implements Lock {
  readonly kind = 'etcd'
  /** The lease of the holder that this process saw last. */
  #lastLeaseId: string | undefined
  readonly #clients: HttpClient[]
  readonly #options: EtcdLockOptions
  readonly #requestTimeoutMs: number
  #clientIndex = 0

  constructor(options: EtcdLockOptions) {
    this.#options = options
    this.#requestTimeoutMs = options.requestMs ?? Math.min(5000, Math.max(500, options.ttlMs / 2))

    const { tls, dial } = options
    this.#clients = options.endpoints.map(
      ({ host, port }) =>
        new HttpClient({ host, port, dial, ...(tls ? { tls } : {}) }, this.#requestTimeoutMs),
    )

    // Random, so that machines started together do not all use the first endpoint.
    this.#clientIndex = Math.floor(Math.random() * this.#clients.length)
  }

  get #client(): HttpClient {
    return this.#clients[this.#clientIndex % this.#clients.length] as HttpClient
  }

  get endpoint(): string {
    return this.#client.endpoint
  }

  close(): void {
    for (const client of this.#clients) client.close()
  }

  /** Sends requests to one endpoint. After an error, later requests use the next endpoint. */
  async #withClient<T>(send: (client: HttpClient) => Promise<T>): Promise<T> {
    const index = this.#clientIndex
    try {
      return await send(this.#client)
    } catch (error) {
      if (this.#clientIndex === index) this.#clientIndex++
      throw error
    }
  }

  async #post<T>(
    client: HttpClient,
    path: string,
    body: object,
    deadlineMs: number,
    repeatable = true,
  ): Promise<T> {
    const response = await client.request({
      method: 'POST',
      path: `/v3/${path}`,
      body,
      deadlineMs,
      repeatable,
    })

    return parseEtcdResponse<T>(response, client.endpoint, path)
  }

  async #readKey(
    client: HttpClient,
    deadlineMs: number,
  ): Promise<{ revision: number; kv: KeyValue | undefined }> {
    const { key } = this.#options
    const response = await this.#post<{ header?: { revision?: string }; kvs?: RawKeyValue[] }>(
      client,
      'kv/range',
      encodeRangeRequest(key, {}),
      deadlineMs,
    )

    const [kv] = response.kvs ?? []
    return {
      revision: parseInt64(response.header?.revision),
      kv: kv ? parseKeyValue(kv) : undefined,
    }
  }

  async read({ deadlineMs }: { deadlineMs: number }): Promise<Holder | undefined> {
    const { kv } = await this.#withClient((client) => this.#readKey(client, deadlineMs))
    return kv && withoutLease(parseLockValue(kv))
  }

  async #isLeaseAlive(leaseId: string): Promise<boolean> {
    const response = await this.#withClient((client) =>
      this.#post<{ TTL?: string }>(
        client,
        'lease/timetolive',
        { ID: leaseId },
        this.#requestTimeoutMs,
      ),
    )

    // The TTL is -1 once the lease has expired. In its last second it is 0, which the JSON omits.
    return Number(response.TTL ?? 0) >= 0
  }

  async waitUntilFree(
    onHolder: (holder: Holder | undefined) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const { claimant: candidate, ttlMs } = this.#options
    for (;;) {
      signal.throwIfAborted()
      const { revision, kv } = await this.#withClient((client) =>
        this.#readKey(client, this.#requestTimeoutMs),
      )
      const holder = kv && parseLockValue(kv)
      if (holder && holder.instance === candidate.instance && holder.leaseId) {
        // An earlier transaction of this process succeeded, but its response was lost. The elected
        // command is not running, so revoking is safe.
        await this.#revoke(holder.leaseId)
        continue
      }

      // If someone deleted only the key, the holder keeps running until it notices and revokes its
      // lease. Wait for that.
      if (!holder && this.#lastLeaseId && (await this.#isLeaseAlive(this.#lastLeaseId))) {
        await pause(leasePollMs, signal)
        continue
      }

      this.#lastLeaseId = holder?.leaseId
      onHolder(holder && withoutLease(holder))
      if (!holder) return

      await this.#withClient((client) =>
        this.#waitForChange(client, revision + 1, withRetryJitter(Math.max(ttlMs, 2000)), signal),
      )
    }
  }

  /**
   * Waits for one change, or until the next check is due. The check is necessary because a watch on
   * a member that is cut off from the others reports nothing.
   */
  async #waitForChange(
    client: HttpClient,
    startRevision: number,
    recheckMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    await runTimedWatch(recheckMs, signal, async (watchSignal) => {
      const options = { startRevision, signal: watchSignal, deadlineMs: this.#requestTimeoutMs }
      for await (const message of watchKeys(client, this.#options.key, options)) {
        if (message.events.length > 0 || message.compactRevision || message.cancelReason) return
      }
    })
  }

  async take(): Promise<Term | undefined> {
    const { key, claimant: candidate, ttlMs } = this.#options
    return await this.#withClient(async (client) => {
      const renewedAt = readClock()
      const grantRequest = { TTL: Math.ceil(ttlMs / 1000), ID: 0 }
      const lease = await this.#post<{ ID?: string; TTL?: string; error?: string }>(
        client,
        'lease/grant',
        grantRequest,
        this.#requestTimeoutMs,
      )

      const leaseId = lease.ID ?? '0'
      const grantedMs = parseInt64(lease.TTL) * 1000
      if (lease.error || leaseId === '0' || grantedMs < ttlMs) {
        throw problemError('lock-store-unsupported', {
          endpoint: client.endpoint,
          reason: lease.error || `it granted a lease of ${grantedMs} ms instead of ${ttlMs} ms`,
        })
      }

      const value: LockValue = {
        ...candidate,
        since: new Date().toISOString(),
        ttlMs: grantedMs,
        leaseId,
      }

      const body = {
        compare: [encodeCompare({ key, target: 'create', to: 0 })],
        success: [
          {
            request_put: {
              key: encodeBytes(key),
              value: encodeBytes(JSON.stringify(value)),
              lease: leaseId,
            },
          },
        ],
      }

      let isAcquired = false
      try {
        type TxnResponse = { header?: { revision?: string }; succeeded?: boolean }
        const response = await this.#post<TxnResponse>(
          client,
          'kv/txn',
          body,
          this.#requestTimeoutMs,
          false,
        )
        if (!response.succeeded) return undefined

        isAcquired = true
        const term: EtcdTerm = {
          token: String(parseInt64(response.header?.revision)),
          renewedAt,
          ttlMs: grantedMs,
          leaseId,
        }

        return term
      } finally {
        if (!isAcquired) void this.#revoke(leaseId).catch(fallBackTo(undefined))
      }
    })
  }

  async renew(term: Term, { deadlineMs }: { deadlineMs: number }): Promise<Instant | 'lost'> {
    const { leaseId } = term as EtcdTerm
    return await this.#withClient(async (client) => {
      const startedAt = readClock()
      const startMs = performance.now()
      const response = await this.#post<{ result?: { TTL?: string }; error?: object }>(
        client,
        'lease/keepalive',
        { ID: leaseId },
        deadlineMs,
      )
      if (!response.result) {
        throw parseEtcdError(response.error ?? {}, 200, client.endpoint, 'lease/keepalive')
      }
      if (parseInt64(response.result.TTL) <= 0) return 'lost'

      // A member that was the leader until a moment ago may renew a lease without a quorum (etcd
      // before 3.5.13, and 3.5.22 for revoked leases). Reading the key needs a quorum: a successful
      // response proves that the renewal is valid.
      const remainingMs = Math.max(1, Math.round(deadlineMs - (performance.now() - startMs)))
      const { kv } = await this.#readKey(client, remainingMs)

      return kv && String(kv.createRevision) === term.token ? startedAt : 'lost'
    })
  }

  async release(term: Term): Promise<void> {
    await this.#revoke((term as EtcdTerm).leaseId)
  }

  async #revoke(leaseId: string): Promise<void> {
    try {
      await this.#withClient((client) =>
        this.#post(client, 'lease/revoke', { ID: leaseId }, this.#requestTimeoutMs),
      )
    } catch (error) {
      // The lease does not exist any more, which is the desired result.
      if (error instanceof ProblemError && (error as EtcdError).codeName === 'NOT_FOUND') {
        discardError(error)
        return
      }

      throw error
    }
  }
}
