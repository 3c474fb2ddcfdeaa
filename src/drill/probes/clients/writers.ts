import { monotonicMs } from '../../../base/clock.js'
import type { Outcome } from '../../history/types.js'
import { type Client, keptConnection, type RetryOptions } from './clients.js'
import type { Server } from './connect.js'

/** At 20 writes per second and a timeout of 2 s, 40 requests can run at once. */
const mostClients = 64
const idleClientMs = 5000

export interface Worker {
  id: string
  endpoint: string
  client: Client
  usedMs: number
}

/**
 * Clients that write through the endpoint, each with its own connection. A client with a request
 * under way is not available.
 */
export class Writers {
  #idle: Worker[] = []
  #count = 0
  #names = 0

  constructor(
    private readonly server: Server,
    private readonly patience: RetryOptions,
  ) {}

  /** Undefined if too many requests are under way. */
  take(): Worker | undefined {
    const idle = this.#idle.pop()
    if (idle) return idle
    if (this.#count >= mostClients) return undefined

    this.#count++
    return {
      id: `writer-${++this.#names}`,
      endpoint: 'endpoint',
      client: keptConnection(this.server, this.patience),
      usedMs: 0,
    }
  }

  release(worker: Worker, outcome: Outcome): void {
    worker.usedMs = monotonicMs()
    // A write with an unknown outcome may still take effect during the next operation, so that one
    // belongs to another client.
    if (outcome === 'unknown') worker.id = `writer-${++this.#names}`
    this.#idle.push(worker)
  }

  /** Closes connections that were opened during an outage and are no longer needed. */
  tidy(): void {
    const oldMs = monotonicMs() - idleClientMs
    const old = this.#idle.filter((one) => one.usedMs < oldMs)
    this.#idle = this.#idle.filter((one) => one.usedMs >= oldMs)
    this.#count -= old.length
    for (const one of old) one.client.close()
  }

  close(): void {
    for (const one of this.#idle) one.client.close()
  }
}
