import { connect, createServer, type Server, type Socket } from 'node:net'

/**
 * open: forwards data. refuse: nothing listens. silent: accepts connections without responding, on
 * existing ones too. reset: RST at once.
 */
export type ProxyMode = 'open' | 'refuse' | 'silent' | 'reset'

/** A proxy in front of a server that simulates dead, frozen or faulty machines and processes. */
export class FaultyProxy {
  #server: Server | undefined
  #mode: ProxyMode = 'open'
  readonly #sockets = new Set<Socket>()
  port = 0
  /** Number of connections so far. */
  accepted = 0

  constructor(private readonly upstreamPort: number) {}

  async open(): Promise<void> {
    this.#mode = 'open'
    await this.#listen()
  }

  /**
   * Connections that hung in the mode `silent` never work again, like those to a machine without
   * power.
   */
  async set(mode: ProxyMode): Promise<void> {
    this.#mode = mode
    if (mode === 'refuse') {
      const server = this.#server
      this.#server = undefined
      server?.close()
      for (const socket of this.#sockets) socket.resetAndDestroy()
    } else if (mode === 'reset') {
      for (const socket of this.#sockets) socket.resetAndDestroy()
    } else if (mode === 'silent') {
      for (const socket of this.#sockets) {
        socket.unpipe()
        socket.pause()
      }
    }

    if (mode !== 'refuse') await this.#listen()
  }

  async close(): Promise<void> {
    this.#server?.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #listen(): Promise<void> {
    if (this.#server) return Promise.resolve()

    const server = createServer((client) => this.#accept(client))
    this.#server = server
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      server.listen(this.port, '127.0.0.1', () => {
        this.port = (server.address() as { port: number }).port
        resolve()
      })
    })
  }

  #accept(client: Socket): void {
    this.accepted++
    this.#track(client)
    if (this.#mode === 'reset') {
      client.resetAndDestroy()
      return
    }

    if (this.#mode === 'silent') {
      client.pause()
      return
    }

    client.setNoDelay()
    const server = connect({ host: '127.0.0.1', port: this.upstreamPort, noDelay: true })
    this.#track(server)
    client.pipe(server).pipe(client)

    // In this mode, the client does not see that the server closed its connection.
    client.on('close', () => this.#mode !== 'silent' && server.destroy())
    server.on('close', () => this.#mode !== 'silent' && client.destroy())
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket)
    socket.on('error', () => undefined)
    socket.on('close', () => this.#sockets.delete(socket))
  }
}
