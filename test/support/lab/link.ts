import { spawn } from 'node:child_process'
import type { Server, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Fleet } from '../../../src/machine/fleet.js'
import { packageFile } from '../../../src/package.js'

/**
 * The network path from an operator's computer to the machines of a lab: a relay on loopback for
 * SSH, the API and etcd.
 */
export interface Link {
  /** The prefix that runs a command on that computer. */
  prefix: string[]
  roundTripMs: number
  /** Bytes that the operator has sent. */
  sent: number
  /**
   * `silent`: nothing arrives any more, as without a radio signal. `reset`: connections end at
   * once, as when a VPN stops.
   */
  cut(mode: 'silent' | 'reset'): void
  /** New connections work again. The previous ones stay lost. */
  mend(): void
  close(): void
}

const maxBufferedBytes = 4 << 20

export const openLink = async (fleet: Pick<Fleet, 'dial'>, subnet: string): Promise<Link> => {
  const argv = [
    '--net',
    process.execPath,
    packageFile('test/support/lab/link-ports.mjs'),
    subnet,
    '22',
    '2379',
    '6443',
  ]

  const holder = spawn('unshare', argv, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  const [servers, openSockets, lostSockets] = [
    [] as Server[],
    new Set<Duplex>(),
    new WeakSet<Duplex>(),
  ]
  let state: 'up' | 'silent' | 'reset' = 'up'

  const track = (socket: Duplex): void => {
    openSockets.add(
      socket.on('error', () => undefined).once('close', () => openSockets.delete(socket)),
    )
    if (state !== 'up') lostSockets.add(socket)
  }

  const forward = (from: Duplex, to: Duplex, onBytes = (_: number): void => {}): void => {
    let [lastDelivery, bufferedBytes] = [Promise.resolve(), 0]

    const deliverLater = (deliver: () => unknown): void => {
      const dueMs = performance.now() + link.roundTripMs / 2
      lastDelivery = lastDelivery.then(async () => {
        if (dueMs > performance.now()) await sleep(dueMs - performance.now())
        if (!lostSockets.has(from)) await deliver()
      })
    }

    from.on('data', (chunk: Buffer) => {
      onBytes(chunk.length)
      bufferedBytes += chunk.length
      if (bufferedBytes > maxBufferedBytes) from.pause()

      deliverLater(async () => {
        await new Promise((resolve) => to.write(chunk, resolve))
        bufferedBytes -= chunk.length
        from.resume()
      })
    })

    from.once('close', () => deliverLater(() => to.end())).resume()
  }

  const accept = async (client: Socket): Promise<void> => {
    track(client.setNoDelay())
    if (state === 'reset') return void client.resetAndDestroy()
    if (state === 'silent') return

    // The TCP handshake with the relay has taken no time.
    const handshake = sleep(link.roundTripMs)
    const server = await fleet
      .dial(client.localAddress ?? '', client.localPort ?? 0, { timeoutMs: 5000 })
      .catch(() => undefined)
    if (server) track(server)
    await handshake
    if (!server || client.destroyed) return void [client, server].map((socket) => socket?.destroy())

    forward(client, server, (bytes) => {
      link.sent += bytes
    })
    forward(server, client)
  }

  const link: Link = {
    prefix: ['nsenter', `--net=/proc/${holder.pid}/ns/net`, '--'],
    roundTripMs: 0,
    sent: 0,
    cut: (mode) => {
      state = mode
      for (const socket of openSockets) {
        mode === 'silent' ? lostSockets.add(socket) : socket.destroy()
      }
    },
    mend: () => {
      state = 'up'
    },
    close: () => {
      for (const socket of openSockets) socket.destroy()
      for (const server of servers) server.close()
      holder.disconnect()
    },
  }

  await new Promise<void>((resolve, reject) => {
    holder.once('exit', () => reject(new Error('the network of the operator was not created')))
    holder.on('message', (_, server) =>
      server ? servers.push((server as Server).on('connection', accept)) : resolve(),
    )
  })

  return link
}
