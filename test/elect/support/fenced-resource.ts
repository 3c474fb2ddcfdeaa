import { rmSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { createGuardLineReader } from '../../../src/elect/guard-message.js'

export interface Write {
  token: bigint
  pid: number
  /** CLOCK_MONOTONIC of the writer. */
  atNs: bigint
  accepted: boolean
}

/**
 * A resource for COMMAND that must never have two writers at once. It rejects tokens that are older
 * than a previous one.
 */
export class FencedResource {
  readonly writes: Write[] = []
  #highest = 0n
  readonly #server: Server
  readonly #sockets = new Set<Socket>()

  constructor(readonly path: string) {
    this.#server = createServer((socket) => {
      this.#sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => this.#sockets.delete(socket))

      socket.on(
        'data',
        createGuardLineReader((line) => {
          const [token = '0', pid, at = '0'] = line.split(' ')
          const accepted = BigInt(token) >= this.#highest
          if (accepted) this.#highest = BigInt(token)
          this.writes.push({ token: BigInt(token), pid: Number(pid), atNs: BigInt(at), accepted })
        }),
      )
    }).listen(path)
  }

  stop(): void {
    for (const socket of this.#sockets) socket.destroy()
    this.#server.close()
    rmSync(this.path, { force: true })
  }
}
