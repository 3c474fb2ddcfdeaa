import type { Instant } from '../base/clock.js'

/** A participant of the election. */
export interface Claimant {
  /** Name for messages. */
  identity: string
  /** Unique for each process, so two processes with the same identity are different. */
  instance: string
}

/** The holder of the lock, as stored. */
export interface Holder {
  identity: string
  instance?: string
  /**
   * Decimal; grows with each takeover. Absent until a Kubernetes Lease is renewed for the first
   * time.
   */
  token?: string
  /** Time of the takeover, on the clock of the holder. */
  since?: string
  ttlMs?: number
}

/** One period of holding the lock. */
export interface Term {
  /** Decimal digits. Greater than the token of every earlier term on any machine. */
  token: string
  /** Start of the request that took the lock, or of the last successful renewal. */
  renewedAt: Instant
  /** As granted by the store. May be longer than requested. */
  ttlMs: number
}

/**
 * A lock with a lease in a store. Every method throws TransportError, EtcdError or ApiError if the
 * store does not respond properly. A write may or may not have taken effect then.
 */
export interface Lock {
  readonly kind: 'etcd' | 'kubernetes'
  /** Endpoint of the next request. */
  readonly endpoint: string
  /** Returns the holder from a quorum read. undefined = free. */
  read(options: { deadlineMs: number }): Promise<Holder | undefined>
  /**
   * Resolves when the lock appears to be free, notified by a watch. Calls `see` with the holder
   * whenever it may have changed. Rejects with the signal's reason, or if the store does not
   * respond.
   */
  untilFree(see: (holder: Holder | undefined) => void, signal: AbortSignal): Promise<void>
  /** Takes the lock if it is free. undefined = another process was faster. */
  take(): Promise<Term | undefined>
  /**
   * Renews the lease. Returns the start of this renewal, or 'lost' if the lock certainly belongs to
   * this process no longer.
   */
  renew(term: Term, options: { deadlineMs: number }): Promise<Instant | 'lost'>
  /** Releases the lock at once. Call this only when no process of COMMAND runs any more. */
  release(term: Term): Promise<void>
  close(): void
}
