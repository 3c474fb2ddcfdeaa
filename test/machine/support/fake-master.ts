import { spawn } from 'node:child_process'
import { createServer, type Server, type Socket } from 'node:net'

/** Possible misbehaviour of an SSH master. */
export interface FakeMasterOptions {
  /** Number of bytes that a command accepts before the window is extended; default 1000. */
  windowBytes?: number
  refusesSessions?: boolean
  /** Closes the connection when a command is started. */
  hangsUp?: boolean
  /** Ends a session without an exit status. */
  forgetsStatus?: boolean
  /** Sends every byte separately. */
  sendsSingleBytes?: boolean
  /** Printed by the login shell before each command. */
  greeting?: string
  version?: number
  /** Rejects the request for proxy mode. */
  withoutProxy?: boolean
}

const uint32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

const string = (value: string | Buffer): Buffer =>
  Buffer.concat([uint32(Buffer.byteLength(value)), Buffer.from(value)])

interface Session {
  line?: string
  client: number
  /** Number of bytes that the client accepts. */
  windowBytes: number
  pendingOutput: { type: number; data: Buffer }[]
  child?: ReturnType<typeof spawn>
  receivedBytes: number
  status?: Buffer
}

/**
 * The control socket of an OpenSSH master in proxy mode. Its machine is this computer: commands run
 * in a real sh. Like sshd, it closes the connection if the client exceeds its window.
 */
export const fakeMaster = (
  path: string,
  options: FakeMasterOptions = {},
): Promise<Server & { closed: number[] }> => {
  const closed: number[] = []
  const server = createServer((socket) => serve(socket, options, closed))
  return new Promise((resolve) =>
    server.listen(path, () => resolve(Object.assign(server, { closed }))),
  )
}

const serve = (socket: Socket, options: FakeMasterOptions, closed: number[]): void => {
  const windowBytes = options.windowBytes ?? 1000
  const sessions = new Map<number, Session>()
  let nextChannelId = 100
  let received = Buffer.alloc(0)
  let proxied = false

  const write = (bytes: Buffer): void => {
    if (options.sendsSingleBytes) for (const byte of bytes) socket.write(Buffer.from([byte]))
    else socket.write(bytes)
  }

  const sendMux = (type: number, ...fields: Buffer[]): void =>
    write(string(Buffer.concat([uint32(type), ...fields])))

  const send = (type: number, ...fields: Buffer[]): void =>
    write(string(Buffer.concat([Buffer.from([0, type]), ...fields])))

  const flush = (session: Session): void => {
    for (;;) {
      const first = session.pendingOutput[0]
      if (!first || session.windowBytes === 0) break

      const part = first.data.subarray(0, Math.min(session.windowBytes, 32 * 1024))
      session.windowBytes -= part.length
      send(
        first.type,
        uint32(session.client),
        ...(first.type === 95 ? [uint32(1)] : []),
        string(part),
      )

      if (part.length === first.data.length) session.pendingOutput.shift()
      else first.data = first.data.subarray(part.length)
    }

    if (session.pendingOutput.length > 0 || !session.status) return

    if (!options.forgetsStatus) send(98, uint32(session.client), session.status)
    send(96, uint32(session.client))
    send(97, uint32(session.client))
    delete session.status
  }

  const start = (session: Session, line: string): void => {
    const child = spawn(
      'sh',
      ['-c', options.greeting ? `echo '${options.greeting}'; ${line}` : line],
      { stdio: 'pipe' },
    )

    session.child = child
    child.stdout.on('data', (data: Buffer) => {
      session.pendingOutput.push({ type: 94, data })
      flush(session)
    })
    child.stderr.on('data', (data: Buffer) => {
      session.pendingOutput.push({ type: 95, data })
      flush(session)
    })

    child.stdin.on('error', () => undefined)
    child.on('close', (code, signal) => {
      const falseByte = Buffer.from([0])
      session.status =
        signal === null
          ? Buffer.concat([string('exit-status'), falseByte, uint32(code ?? 1)])
          : Buffer.concat([
              string('exit-signal'),
              falseByte,
              string(signal.replace('SIG', '')),
              falseByte,
              string(''),
              string(''),
            ])

      flush(session)
    })
  }

  const handle = (message: Buffer): void => {
    const type = message[1]
    const id =
      type === 90 ? message.readUInt32BE(2 + 4 + 'session'.length) : message.readUInt32BE(2)

    if (type === 90) {
      if (options.refusesSessions) {
        send(92, uint32(id), uint32(1), string('open failed'), string(''))
        return
      }

      const window = message.readUInt32BE(2 + 4 + 'session'.length + 4)
      sessions.set(nextChannelId, {
        client: id,
        windowBytes: window,
        pendingOutput: [],
        receivedBytes: 0,
      })
      send(91, uint32(id), uint32(nextChannelId), uint32(windowBytes), uint32(400))
      nextChannelId++

      return
    }

    const session = sessions.get(id)
    if (!session) return

    if (type === 98) {
      if (options.hangsUp) return void socket.destroy()
      const offset = 6 + 4 + 'exec'.length + 1
      send(99, uint32(session.client))
      start(
        session,
        message.subarray(offset + 4, offset + 4 + message.readUInt32BE(offset)).toString(),
      )
    } else if (type === 94) {
      const data = message.subarray(10)
      session.receivedBytes += data.length
      if (data.length > 400 || session.receivedBytes > windowBytes) return void socket.destroy()

      session.child?.stdin?.write(data)
      if (session.receivedBytes === windowBytes) {
        session.receivedBytes = 0
        setImmediate(() => send(93, uint32(session.client), uint32(windowBytes)))
      }
    } else if (type === 96) {
      session.child?.stdin?.end()
    } else if (type === 93) {
      session.windowBytes += message.readUInt32BE(6)
      flush(session)
    } else if (type === 97) {
      closed.push(id)
      session.child?.kill('SIGKILL')
      sessions.delete(id)
    }
  }

  sendMux(1, uint32(options.version ?? 4))
  socket.on('error', () => undefined)
  socket.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk])
    while (received.length >= 4 && received.length >= 4 + received.readUInt32BE(0)) {
      const message = received.subarray(4, 4 + received.readUInt32BE(0))
      received = received.subarray(4 + message.length)
      if (proxied) {
        handle(message)
      } else if (message.readUInt32BE(0) === 0x1000000f) {
        proxied = true
        sendMux(options.withoutProxy ? 0x80000003 : 0x8000000f, uint32(0))
      }
    }
  })
}
