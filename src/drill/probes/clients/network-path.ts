import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { fallBackTo } from '../../../base/trace.js'
import type { ServerAddress } from './protocol.js'

/**
 * The route from the clients to one server, which a control experiment can cut. Then their
 * connections are closed, and new ones lead to a local port that accepts them and never responds.
 * So requests fail in the same code, and by the same deadlines, as in a real outage.
 */
export class NetworkPath {
  readonly #openSockets = new Set<Socket>()
  #blackHole: Server | undefined

  /** Where new connections lead while the path is cut. */
  get blackHoleAddress(): ServerAddress | undefined {
    if (!this.#blackHole) return undefined

    const { port } = this.#blackHole.address() as AddressInfo
    return { host: '127.0.0.1', port }
  }

  /** Registers a connection, so that `cut` can close it. */
  track(socket: Socket): void {
    this.#openSockets.add(socket)
    socket.once('close', () => this.#openSockets.delete(socket))
  }

  async cut(): Promise<void> {
    if (this.#blackHole) return

    const server = createServer((socket) => socket.on('error', fallBackTo(undefined)).resume())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    this.#blackHole = server
    for (const socket of this.#openSockets) socket.destroy()
  }

  restore(): void {
    this.#blackHole?.close()
    this.#blackHole = undefined
  }
}
