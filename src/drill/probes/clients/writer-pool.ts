import { monotonicMs } from '../../../base/clock.js'
import type { Outcome } from '../../history/types.js'
import { type ConnectionTimeouts, createKeepAliveClient, type ProbeClient } from './clients.js'
import type { TlsTarget } from './connect.js'

/** Above the 40 requests that can be in flight at 20 writes per second and a timeout of 2 s. */
const maxClients = 64
const idleTimeoutMs = 5000

export interface WorkloadClient {
  id: string
  endpoint: string
  client: ProbeClient
  lastUsedMs: number
}

/**
 * Clients that write through the endpoint, each with its own connection. A client with a request
 * in flight is not available.
 */
export class WriterPool {
  #idle: WorkloadClient[] = []
  #count = 0
  #lastId = 0

  constructor(
    private readonly server: TlsTarget,
    private readonly timeouts: ConnectionTimeouts,
  ) {}

  /** Undefined if too many requests are in flight. */
  take(): WorkloadClient | undefined {
    const idleWriter = this.#idle.pop()
    if (idleWriter) return idleWriter
    if (this.#count >= maxClients) return undefined

    this.#count++
    return {
      id: `writer-${++this.#lastId}`,
      endpoint: 'endpoint',
      client: createKeepAliveClient(this.server, this.timeouts),
      lastUsedMs: 0,
    }
  }

  release(writer: WorkloadClient, outcome: Outcome): void {
    writer.lastUsedMs = monotonicMs()
    // A write with an unknown outcome may still take effect during the next operation, so that one
    // is recorded under a new client id.
    if (outcome === 'unknown') writer.id = `writer-${++this.#lastId}`
    this.#idle.push(writer)
  }

  /** Closes connections that were opened during an outage and are no longer needed. */
  closeIdle(): void {
    const cutoffMs = monotonicMs() - idleTimeoutMs
    const expiredWriters = this.#idle.filter((writer) => writer.lastUsedMs < cutoffMs)

    this.#idle = this.#idle.filter((writer) => writer.lastUsedMs >= cutoffMs)
    this.#count -= expiredWriters.length
    for (const writer of expiredWriters) writer.client.close()
  }

  close(): void {
    for (const writer of this.#idle) writer.client.close()
  }
}
