// The relay process. It runs in the lab's network namespace and is the only connection into it.
// Arguments: the path of its unix socket, then the host and port of each API endpoint.

import { connect, createServer, type Socket } from 'node:net'
import { describeTimeout } from '../base/describe-error.js'

const [socketPath = '', ...endpointArgs] = process.argv.slice(2)

const endpoints = endpointArgs.flatMap((host, i) =>
  i % 2 === 0 ? [{ host, port: Number(endpointArgs[i + 1]) }] : [],
)

/**
 * Time limit for remaining data after the other side has closed: a machine without power accepts
 * none.
 */
const lingerMs = 10_000

/**
 * Connects two sockets. When one closes, its remaining data is still delivered; when one fails, the
 * other is closed with an error, too.
 */
const pipeSockets = (client: Socket, server: Socket): void => {
  for (const [from, to] of [
    [client, server],
    [server, client],
  ] as const) {
    from.pipe(to)
    from.on('error', () => to.destroy())
    from.on('close', () => {
      if (to.destroyed) return
      setTimeout(() => to.destroy(), lingerMs).unref()
      if (to.writableFinished) to.destroy()
      else to.end(() => to.destroy())
    })
  }
}

const connectTo = (
  host: string,
  port: number,
  timeoutMs: number,
  done: (error: string | undefined, socket: Socket) => void,
): void => {
  const socket = connect({ host, port, noDelay: true })
  const timer = setTimeout(() => finish(describeTimeout(timeoutMs)), timeoutMs)

  const finish = (error: string | undefined): void => {
    clearTimeout(timer)
    socket.removeAllListeners('error')
    socket.on('error', () => undefined)
    if (error) socket.destroy()
    done(error, socket)
  }

  socket.once('error', (error: NodeJS.ErrnoException) =>
    finish(error.code === 'ECONNREFUSED' ? 'connection refused' : error.message),
  )
  socket.once('connect', () => finish(undefined))
}

/** If an endpoint does not respond within this time, the next one is tried in parallel. */
const fallbackDelayMs = 150
let preferredIndex = 0

/** Connects to the first endpoint that responds, starting with the one that was used last. */
const connectToAnyEndpoint = (
  timeoutMs: number,
  done: (server: Socket | undefined) => void,
): void => {
  let startedCount = 0
  let pendingCount = 0
  let isSettled = false
  let timer: NodeJS.Timeout | undefined

  const tryNextEndpoint = (): void => {
    clearTimeout(timer)
    if (isSettled || startedCount >= endpoints.length) return

    const index = (preferredIndex + startedCount++) % endpoints.length
    const { host, port } = endpoints[index] as { host: string; port: number }
    pendingCount++
    if (startedCount < endpoints.length) timer = setTimeout(tryNextEndpoint, fallbackDelayMs)

    connectTo(host, port, timeoutMs, (error, server) => {
      pendingCount--
      if (isSettled) return void server.destroy()
      if (!error) {
        isSettled = true
        clearTimeout(timer)
        preferredIndex = index
        return done(server)
      }

      if (startedCount < endpoints.length) return tryNextEndpoint()

      if (pendingCount === 0) {
        isSettled = true
        done(undefined)
      }
    })
  }

  tryNextEndpoint()
}

// Forwards a port on the computer's 127.0.0.1 to the cluster's endpoint. File descriptor 3 is its
// listener, which was opened before this process entered the namespace.
createServer((client) => {
  client.on('error', () => undefined)
  connectToAnyEndpoint(5000, (server) => (server ? pipeSockets(client, server) : client.destroy()))
}).listen({ fd: 3 })

// Forwards to any address, through a unix socket, which works across network namespaces. quorate
// first writes "HOST PORT TIMEOUT_MS\n", and gets "ok\n" or "error REASON\n".
createServer((client) => {
  client.on('error', () => undefined)
  let buffer = Buffer.alloc(0)

  const onData = (chunk: Buffer): void => {
    buffer = Buffer.concat([buffer, chunk])
    const lineEnd = buffer.indexOf(10)
    if (lineEnd < 0 && buffer.length < 300) return

    client.off('data', onData)
    client.pause()

    const [host = '', port = '', timeoutMs = ''] = buffer
      .subarray(0, Math.max(lineEnd, 0))
      .toString('utf8')
      .split(' ')
    const rest = buffer.subarray(lineEnd + 1)

    connectTo(host, Number(port), Number(timeoutMs) || 5000, (error, server) => {
      if (error) return client.end(`error ${error}\n`)
      client.write('ok\n')
      if (rest.length > 0) server.write(rest)
      pipeSockets(client, server)
    })
  }

  client.on('data', onData)
}).listen(socketPath)

// The relay outlives the command that started it. It exits on a signal, or when the lab is
// removed.
process.on('SIGTERM', () => process.exit(0))
process.on('SIGHUP', () => undefined)
