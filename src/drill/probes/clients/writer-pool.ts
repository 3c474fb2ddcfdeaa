import { monotonicMs } from '../../../base/clock.js'
import type { Outcome } from '../../history/types.js'
import { type ConnectionTimeouts, createKeepAliveClient, type ProbeClient } from './clients.js'
import type { TlsTarget } from './connect.js'

/** At 20 writes per second and a timeout of 2 s, 40 requests can run at once. */
const maxClients = 64
const idleTimeoutMs = 5000

export interface WorkloadClient {
  id: string
  endpoint: string
  client: ProbeClient
  usedMs: number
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
    const idleWorker = this.#idle.pop()
    if (idleWorker) return idleWorker
    if (this.#count >= maxClients) return undefined

    this.#count++
    return {
      id: `writer-${++this.#lastId}`,
      endpoint: 'endpoint',
      client: createKeepAliveClient(this.server, this.timeouts),
      usedMs: 0,
    }
  }

  release(worker: WorkloadClient, outcome: Outcome): void {
    worker.usedMs = monotonicMs()
    // A write with an unknown outcome may still take effect during the next operation, so that one
    // is recorded under a new client id.
    if (outcome === 'unknown') worker.id = `writer-${++this.#lastId}`
    this.#idle.push(worker)
  }

  /** Closes connections that were opened during an outage and are no longer needed. */
  closeIdle(): void {
    const cutoffMs = monotonicMs() - idleTimeoutMs
    const expiredWorkers = this.#idle.filter((worker) => worker.usedMs < cutoffMs)

    this.#idle = this.#idle.filter((worker) => worker.usedMs >= cutoffMs)
    this.#count -= expiredWorkers.length
    for (const worker of expiredWorkers) worker.client.close()
  }

  close(): void {
    for (const worker of this.#idle) worker.client.close()
  }
}
