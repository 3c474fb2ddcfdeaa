import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

/**
 * A proxy in front of one server that can be cut off. Then no data passes and no connection is
 * closed, as with a failed switch.
 */
export class CuttableProxy {
  #cut = false
  readonly #sockets = new Set<Socket>()
  private constructor(
    private readonly server: Server,
    readonly port: number,
  ) {}

  static async to(port: number): Promise<CuttableProxy> {
    const server = createServer({ pauseOnConnect: true })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')

    const proxy = new CuttableProxy(server, (server.address() as AddressInfo).port)
    server.on('connection', (client) => proxy.#join(client, port))
    return proxy
  }

  #join(client: Socket, port: number): void {
    const upstream = connect({ host: '127.0.0.1', port, noDelay: true })
    client.setNoDelay(true)
    upstream.pause()

    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      this.#sockets.add(from)
      from.on('data', (chunk) => to.write(chunk))
      from.on('end', () => to.end())
      from.on('error', () => to.destroy())
      from.on('close', () => {
        this.#sockets.delete(from)
        to.destroy()
      })
    }

    if (this.#cut) return

    client.resume()
    upstream.resume()
  }

  cut(): void {
    this.#cut = true
    for (const socket of this.#sockets) socket.pause()
  }

  heal(): void {
    this.#cut = false
    for (const socket of this.#sockets) socket.resume()
  }

  stop(): void {
    for (const socket of this.#sockets) socket.destroy()
    this.server.close()
  }
}
