import { setTimeout as sleep } from 'node:timers/promises'
import type { EtcdClient } from '../../../src/client/etcd.js'

/**
 * Writes new keys continuously, with one loop for each member, because each API server uses the
 * member on its own machine. If a member does not respond within 300 ms, its loop uses the next
 * one.
 */
export class Writers {
  readonly acknowledged: string[] = []
  #isStopped = false
  readonly #loops: Promise<unknown>

  constructor(clients: readonly EtcdClient[]) {
    this.#loops = Promise.all(clients.map((_, firstClient) => this.#run(clients, firstClient)))
  }

  async #run(clients: readonly EtcdClient[], firstClient: number): Promise<void> {
    for (let i = 0, clientIndex = firstClient; !this.#isStopped; i++) {
      const key = `written/${firstClient}/${String(i).padStart(8, '0')}`
      const isAcknowledged = await clients[clientIndex % clients.length]
        ?.put(key, 'x', { deadlineMs: 300 })
        .then(
          () => true,
          () => false,
        )
      if (!isAcknowledged) {
        clientIndex++
        await sleep(5)
        continue
      }

      this.acknowledged.push(key)
    }
  }

  async stop(): Promise<string[]> {
    this.#isStopped = true
    await this.#loops
    return this.acknowledged
  }
}
