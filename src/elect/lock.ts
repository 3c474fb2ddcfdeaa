// The lock behind `quorate elect`, which runs the user's command (COMMAND) on one machine at a
// time. Its store is etcd (etcd-lock.ts) or a Kubernetes Lease (kubernetes-lock.ts).

import type { Instant } from '../base/clock.js'

/** A participant in the election. */
export interface ElectionCandidate {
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
   * The fencing token: a decimal number that grows with each new holder. Absent until a Kubernetes
   * Lease is first renewed.
   */
  token?: string
  /** When the lock was acquired, by the holder's clock. */
  since?: string
  ttlMs?: number
}

/** One period of holding the lock. */
export interface Term {
  /** The fencing token, in decimal. Greater than that of every earlier term on any machine. */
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
  /** Returns the holder from a quorum read, or undefined if the lock is free. */
  read(options: { deadlineMs: number }): Promise<Holder | undefined>
  /**
   * Watches the lock until it appears to be free. Calls `onHolder` whenever the holder may have
   * changed. Rejects with the signal's reason, or if the store does not respond.
   */
  waitUntilFree(onHolder: (holder: Holder | undefined) => void, signal: AbortSignal): Promise<void>
  /** Acquires the lock if it is free. Returns undefined if another process was faster. */
  take(): Promise<Term | undefined>
  /**
   * Renews the lease. Returns when this renewal started, or 'lost' if this process definitely no
   * longer holds the lock.
   */
  renew(term: Term, options: { deadlineMs: number }): Promise<Instant | 'lost'>
  /** Releases the lock immediately. Only call this after all of COMMAND's processes have exited. */
  release(term: Term): Promise<void>
  close(): void
}
