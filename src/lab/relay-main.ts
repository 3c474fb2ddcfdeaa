import { connect, createServer, type Socket } from 'node:net'

/**
 * The relay program. It runs in the lab's namespace and is the only connection into it.
 * - File descriptor 3 is a listener on 127.0.0.1 of the computer, opened before the process entered
 *   the namespace. It forwards connections to the cluster's endpoint.
 * - A unix socket, which works across network namespaces: quorate writes "HOST PORT TIMEOUT_MS\n"
 *   and gets "ok\n" or "error REASON\n", then the connection is forwarded.
 *
 * Arguments: socket path, then host and port of each endpoint.
 */
const [socketPath = '', ...rest] = process.argv.slice(2)

const endpoints = rest.flatMap((host, i) =>
  i % 2 === 0 ? [{ host, port: Number(rest[i + 1]) }] : [],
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
const join = (a: Socket, b: Socket): void => {
  for (const [from, to] of [
    [a, b],
    [b, a],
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

const open = (
  host: string,
  port: number,
  timeoutMs: number,
  done: (error: string | undefined, socket: Socket) => void,
): void => {
  const socket = connect({ host, port, noDelay: true })
  const timer = setTimeout(() => finish(`no answer within ${timeoutMs} ms`), timeoutMs)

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
const patienceMs = 150
let preferred = 0

/** Connects to the first endpoint that responds, starting with the one that was used last. */
const openAny = (timeoutMs: number, done: (server: Socket | undefined) => void): void => {
  let started = 0
  let pending = 0
  let over = false
  let timer: NodeJS.Timeout | undefined

  const next = (): void => {
    clearTimeout(timer)
    if (over || started >= endpoints.length) return

    const index = (preferred + started++) % endpoints.length
    const { host, port } = endpoints[index] as { host: string; port: number }
    pending++
    if (started < endpoints.length) timer = setTimeout(next, patienceMs)

    open(host, port, timeoutMs, (error, server) => {
      pending--
      if (over) return void server.destroy()
      if (!error) {
        over = true
        clearTimeout(timer)
        preferred = index
        return done(server)
      }

      if (started < endpoints.length) return next()

      if (pending === 0) {
        over = true
        done(undefined)
      }
    })
  }

  next()
}

createServer((client) => {
  client.on('error', () => undefined)
  openAny(5000, (server) => (server ? join(client, server) : client.destroy()))
}).listen({ fd: 3 })

createServer((client) => {
  client.on('error', () => undefined)
  let head = Buffer.alloc(0)

  const onData = (chunk: Buffer): void => {
    head = Buffer.concat([head, chunk])
    const end = head.indexOf(10)
    if (end < 0 && head.length < 300) return

    client.off('data', onData)
    client.pause()

    const [host = '', port = '', timeoutMs = ''] = head
      .subarray(0, Math.max(end, 0))
      .toString('utf8')
      .split(' ')
    const rest = head.subarray(end + 1)

    open(host, Number(port), Number(timeoutMs) || 5000, (error, server) => {
      if (error) return client.end(`error ${error}\n`)
      client.write('ok\n')
      if (rest.length > 0) server.write(rest)
      join(client, server)
    })
  }

  client.on('data', onData)
}).listen(socketPath)

// The relay continues after the command that started it. It ends by a signal, or when the lab is
// removed.
process.on('SIGTERM', () => process.exit(0))
process.on('SIGHUP', () => undefined)
