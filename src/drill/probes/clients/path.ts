import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { fallBackTo } from '../../../base/trace.js'
import type { ServerAddress } from './protocol.js'

/**
 * The way of the clients to one server, which a control can cut. Then their connections are closed,
 * and new ones lead to a local port that accepts them and never responds. So requests fail in the
 * same code, and by the same deadlines, as in a real outage.
 */
export class Path {
  readonly #open = new Set<Socket>()
  #deadEnd: Server | undefined

  /** Where new connections lead while the path is cut. */
  get detour(): ServerAddress | undefined {
    return (
      this.#deadEnd && { host: '127.0.0.1', port: (this.#deadEnd.address() as AddressInfo).port }
    )
  }

  follow(socket: Socket): void {
    this.#open.add(socket)
    socket.once('close', () => this.#open.delete(socket))
  }

  async cut(): Promise<void> {
    if (this.#deadEnd) return

    const server = createServer((socket) => socket.on('error', fallBackTo(undefined)).resume())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    this.#deadEnd = server
    for (const socket of this.#open) socket.destroy()
  }

  mend(): void {
    this.#deadEnd?.close()
    this.#deadEnd = undefined
  }
}
