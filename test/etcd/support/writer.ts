import { setTimeout as sleep } from 'node:timers/promises'
import type { EtcdClient } from '../../../src/client/etcd.js'

/**
 * Writes new keys continuously, with one loop for each member, because each API server uses the
 * member on its own machine. If a member does not respond within 300 ms, its loop uses the next
 * one.
 */
export class Writers {
  readonly acknowledged: string[] = []
  #over = false
  readonly #ended: Promise<unknown>

  constructor(clients: readonly EtcdClient[]) {
    this.#ended = Promise.all(clients.map((_, first) => this.#run(clients, first)))
  }

  async #run(clients: readonly EtcdClient[], first: number): Promise<void> {
    for (let n = 0, at = first; !this.#over; n++) {
      const key = `written/${first}/${String(n).padStart(8, '0')}`
      const done = await clients[at % clients.length]?.put(key, 'x', { deadlineMs: 300 }).then(
        () => true,
        () => false,
      )
      if (!done) {
        at++
        await sleep(5)
        continue
      }

      this.acknowledged.push(key)
    }
  }

  async stop(): Promise<string[]> {
    this.#over = true
    await this.#ended
    return this.acknowledged
  }
}
