import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { createServer as createTlsServer, type Server as TlsHttpServer } from 'node:https'
import {
  type AddressInfo,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net'
import type { TLSSocket } from 'node:tls'
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { describeError } from '../../src/base/describe-error.js'
import { HttpClient } from '../../src/client/http.js'
import { streamLines } from '../../src/client/lines.js'
import { type TlsIdentity, TransportError } from '../../src/client/transport.js'
import { problemError } from '../../src/model/problem.js'
import type { KeyPair } from '../../src/pki/issue.js'
import { neverMs } from '../support/never.js'
import { TestCa } from './support/certificates.js'
import { loopbackDial } from './support/dial.js'

let ca: TestCa
let server: KeyPair
let client: TlsIdentity
const cleanups: (() => void)[] = []

beforeAll(async () => {
  ca = await TestCa.make()
  server = await ca.leaf('server', { dns: ['kubernetes'], ip: ['127.0.0.1'] })
  client = await ca.identity('someone')
})

afterEach(() => {
  vi.useRealTimers()
  for (const close of cleanups.splice(0)) close()
})

const listen = (listener: Server | TlsHttpServer): Promise<number> =>
  new Promise((resolve) => {
    const sockets = new Set<Socket>()
    listener.on('connection', (socket: Socket) => {
      sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => sockets.delete(socket))
    })

    cleanups.push(() => {
      listener.close()
      for (const socket of sockets) socket.destroy()
    })
    listener.listen(0, '127.0.0.1', () => resolve((listener.address() as AddressInfo).port))
  })

const createClient = (
  port: number,
  options: { tls?: TlsIdentity; serverName?: string } = {},
  deadlineMs = neverMs,
) => {
  const dial = loopbackDial()
  const http = new HttpClient(
    {
      host: '127.0.0.1',
      port,
      dial,
      tls: options.tls ?? client,
      ...(options.serverName ? { serverName: options.serverName } : {}),
    },
    deadlineMs,
  )

  cleanups.push(() => http.close())
  return { http, dial }
}

const tlsServer = (handler: Parameters<typeof createTlsServer>[1]) =>
  createTlsServer({ ...server, ca: ca.ca, requestCert: true, rejectUnauthorized: true }, handler)

const expectTransportError = async (work: Promise<unknown>): Promise<TransportError> => {
  const error = await work.then(
    () => undefined,
    (thrown: unknown) => thrown,
  )

  expect(error).toBeInstanceOf(TransportError)

  return error as TransportError
}

/** Deadlines pass only when the test says so. The sockets are real. */
const stopClock = () => vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })

/** Lets both ends read what the other has written. */
const flushSockets = async (): Promise<void> => {
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve))
}

describe('requests', () => {
  it('uses its client certificate and keeps the connection open', async () => {
    const port = await listen(
      tlsServer((request, response) => {
        response.end(
          JSON.stringify({
            path: request.url,
            who: (request.socket as TLSSocket).getPeerCertificate().subject.CN,
          }),
        )
      }),
    )

    const { http, dial } = createClient(port)
    for (let i = 0; i < 5; i++) {
      const response = await http.request({ method: 'GET', path: `/n/${i}` })
      expect(response.status).toBe(200)
      expect(JSON.parse(response.body.toString())).toEqual({ path: `/n/${i}`, who: 'someone' })
    }

    expect(dial.count).toBe(1)
    expect(http.peerCertificate?.subject.CN).toBe('server')
  })

  it('sends a body as JSON with its length', async () => {
    const port = await listen(
      tlsServer((request, response) => {
        const parts: Buffer[] = []
        request.on('data', (part: Buffer) => parts.push(part))
        request.on('end', () =>
          response.end(
            JSON.stringify({
              body: Buffer.concat(parts).toString(),
              type: request.headers['content-type'],
              length: request.headers['content-length'],
            }),
          ),
        )
      }),
    )

    const { http } = createClient(port)
    const response = await http.request({ method: 'POST', path: '/', body: { text: 'für' } })
    expect(JSON.parse(response.body.toString())).toEqual({
      body: '{"text":"für"}',
      type: 'application/json',
      length: '15',
    })
  })

  it('runs calls in parallel', async () => {
    // The server does not respond before all calls have arrived.
    const pendingResponses: ServerResponse[] = []
    const port = await listen(
      tlsServer((_, response) => {
        pendingResponses.push(response)
        if (pendingResponses.length === 4) {
          for (const pendingResponse of pendingResponses) pendingResponse.end('ok')
        }
      }),
    )

    const { http } = createClient(port)
    const responses = await Promise.all(
      [1, 2, 3, 4].map(() => http.request({ method: 'GET', path: '/' })),
    )

    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200])
  })

  it('repeats a read if a reused connection was closed, but never a write', async () => {
    const port = await listen(
      tlsServer((request, response) => {
        if (request.url === '/cut') {
          request.socket.destroy()
          return
        }

        response.end('ok')
      }),
    )

    const { http, dial } = createClient(port)
    await http.request({ method: 'GET', path: '/' })
    await expectTransportError(http.request({ method: 'GET', path: '/cut' }))
    expect(dial.count).toBe(2)

    await http.request({ method: 'GET', path: '/' })
    const dialsBefore = dial.count
    await expectTransportError(http.request({ method: 'POST', path: '/cut', body: {} }))
    expect(dial.count).toBe(dialsBefore)
  })

  /**
   * After `move`, each existing connection breaks at its next request. The server never responds to
   * `/held`.
   */
  const movingServer = async () => {
    const oldSockets = new Set()
    let hasMoved = false
    const port = await listen(
      tlsServer((request, response) => {
        if (!hasMoved) oldSockets.add(request.socket)
        if (hasMoved && oldSockets.has(request.socket)) request.socket.destroy()
        else if (request.url !== '/held') response.end('ok')
      }),
    )

    const move = () => {
      hasMoved = true
    }

    return { port, oldSockets, move }
  }

  it.each(['GET', 'PUT'])(
    'fails on at most one of its idle connections after the address has moved: %s',
    async (method) => {
      const { port, oldSockets, move } = await movingServer()
      const { http } = createClient(port)
      const send = () => http.request({ method, path: '/' })
      await Promise.all([send(), send(), send()])

      expect(oldSockets.size).toBe(3)

      move()
      if (method === 'PUT') await expectTransportError(send())
      expect((await send()).status).toBe(200)
    },
  )

  it('uses none of its idle connections after a new connection has broken', async () => {
    const { port, oldSockets, move } = await movingServer()
    const { http } = createClient(port)
    const pendingCall = expectTransportError(http.request({ method: 'PUT', path: '/held' }))
    await vi.waitFor(() => expect(oldSockets.size).toBe(1), 30_000)
    await http.request({ method: 'PUT', path: '/' })
    move()

    const [first] = oldSockets
    first.destroy()
    expect(await pendingCall).toMatchObject({ reused: false })
    expect((await http.request({ method: 'PUT', path: '/' })).status).toBe(200)
  })
})

describe('phases', () => {
  it('dial: nothing listens', async () => {
    const closedServer = createTcpServer()
    const port = await listen(closedServer)
    await new Promise((done) => closedServer.close(done))

    const error = await expectTransportError(
      createClient(port).http.request({ method: 'GET', path: '/' }),
    )
    expect(error).toMatchObject({
      phase: 'dial',
      outcome: 'definite',
      timedOut: false,
      reason: 'connection refused',
    })
    expect(error.problem.code).toBe('Q7501')
  })

  it('tls: accepts the connection without responding', async () => {
    stopClock()
    // Three quarters of the deadline.
    const port = await listen(
      createTcpServer((socket) => socket.once('data', () => vi.advanceTimersByTime(300))),
    )
    const error = await expectTransportError(
      createClient(port, {}, 400).http.request({ method: 'GET', path: '/' }),
    )

    expect(error).toMatchObject({
      phase: 'tls',
      outcome: 'definite',
      reason: 'no TLS handshake within 300 ms',
    })
  })

  it('tls: another CA', async () => {
    const otherCa = await TestCa.make()
    const port = await listen(tlsServer((_, response) => response.end()))
    const error = await expectTransportError(
      createClient(port, { tls: { ...client, ca: otherCa.ca } }).http.request({
        method: 'GET',
        path: '/',
      }),
    )

    expect(error.phase).toBe('tls')
    expect(error.problem.code).toBe('Q7502')
  })

  it('tls: a name that is not in the certificate, and one that is', async () => {
    const port = await listen(tlsServer((_, response) => response.end('ok')))
    const error = await expectTransportError(
      createClient(port, { serverName: 'elsewhere' }).http.request({ method: 'GET', path: '/' }),
    )

    expect(error.phase).toBe('tls')
    expect(error.reason).toMatch(/elsewhere/)
    await expect(
      createClient(port, { serverName: 'kubernetes' }).http.request({ method: 'GET', path: '/' }),
    ).resolves.toMatchObject({
      status: 200,
    })
  })

  it('first-byte: receives the request without responding', async () => {
    stopClock()
    const unresponsiveServer = tlsServer(() => {})
    const call = expectTransportError(
      createClient(await listen(unresponsiveServer)).http.request({
        method: 'POST',
        path: '/',
        body: {},
        deadlineMs: 300,
      }),
    )

    await once(unresponsiveServer, 'request')
    vi.advanceTimersByTime(299)
    expect(await Promise.race([call, flushSockets()])).toBeUndefined()

    vi.advanceTimersByTime(1)
    expect(await call).toMatchObject({ phase: 'first-byte', outcome: 'unknown', timedOut: true })
  })

  it('first-byte: a slow server gets more time after it has missed the default deadline', async () => {
    stopClock()
    const port = await listen(
      tlsServer((_request, response) => {
        vi.advanceTimersByTime(3000)
        response.end()
      }),
    )
    const http = new HttpClient(createClient(port).http.target, 2000, 10_000)
    cleanups.push(() => http.close())
    const get = (options = {}) => http.request({ method: 'GET', path: '/', ...options })

    // A request with its own deadline neither extends the default one, nor is extended.
    await expect(get({ deadlineMs: 1500 })).rejects.toThrow('within 1500 ms')
    await expect(get()).rejects.toThrow('within 2000 ms')
    await expect(get()).resolves.toMatchObject({ status: 200 })
    await expect(get({ deadlineMs: 1500 })).rejects.toThrow('within 1500 ms')
  })

  it('body: the response stalls, or the connection is closed in the middle', async () => {
    stopClock()
    const port = await listen(
      tlsServer((request, response) => {
        response.writeHead(200, { 'content-length': '100' })
        response.write('half', () =>
          flushSockets().then(() =>
            request.url === '/cut' ? request.socket.destroy() : vi.advanceTimersByTime(300),
          ),
        )
      }),
    )

    const { http } = createClient(port)
    expect(
      await expectTransportError(http.request({ method: 'GET', path: '/', deadlineMs: 300 })),
    ).toMatchObject({ phase: 'body', timedOut: true })
    expect(
      await expectTransportError(http.request({ method: 'GET', path: '/cut', deadlineMs: 1000 })),
    ).toMatchObject({ phase: 'body', timedOut: false })
  })

  it('rejects at once with the abort reason, in every phase', async () => {
    const port = await listen(createTcpServer(() => {}))
    const stop = new AbortController()
    const reason = new Error('stopped by hand')
    const call = createClient(port).http.request({ method: 'GET', path: '/', signal: stop.signal })
    setTimeout(() => stop.abort(reason), 50)

    await expect(call).rejects.toBe(reason)
    await expect(
      createClient(port).http.request({ method: 'GET', path: '/', signal: stop.signal }),
    ).rejects.toBe(reason)
  })

  it('leaves no connection open after a failed call', async () => {
    const port = await listen(createTcpServer(() => {}))
    const { http, dial } = createClient(port, {}, 200)
    await expectTransportError(http.request({ method: 'GET', path: '/' }))
    await expect.poll(() => dial.sockets.every((socket) => socket.destroyed)).toBe(true)
  })
})

describe('streams', () => {
  it('returns lines as they arrive, for every size of chunks', async () => {
    const port = await listen(
      tlsServer((_, response) => {
        const bytes = Buffer.from('first\nsecönd\n\nthird')
        let offset = 0
        const timer = setInterval(() => {
          if (offset >= bytes.length) {
            clearInterval(timer)
            response.end()
          } else {
            response.write(bytes.subarray(offset, ++offset))
          }
        }, 1)
      }),
    )

    const stream = await createClient(port).http.stream({ method: 'GET', path: '/' })
    const lines: string[] = []
    for await (const line of streamLines(stream.chunks())) lines.push(line)
    expect(lines).toEqual(['first', 'secönd', 'third'])
  })

  it('continues after the deadline of the call, and ends after a time without data', async () => {
    stopClock()
    const slowServer = tlsServer((_, response) => response.write('a\n'))
    const firstRequest = once(slowServer, 'request')

    const stream = await createClient(await listen(slowServer)).http.stream({
      method: 'GET',
      path: '/',
      deadlineMs: 250,
    })

    const [, response] = await firstRequest
    const lines: string[] = []
    const reading = expectTransportError(
      (async () => {
        for await (const line of streamLines(stream.chunks({ idleMs: 400 }))) lines.push(line)
      })(),
    )

    await flushSockets()
    vi.advanceTimersByTime(300)
    response.write('b\n')
    await flushSockets()
    vi.advanceTimersByTime(400)

    const error = await reading
    expect(lines).toEqual(['a', 'b'])
    expect(error).toMatchObject({ phase: 'body', timedOut: true })
  })

  it('closes its connection when the reader stops', async () => {
    let closed = false
    const port = await listen(
      tlsServer((_, response) => {
        response.on('close', () => {
          closed = true
        })
        response.write('a\n')
      }),
    )

    const stream = await createClient(port).http.stream({ method: 'GET', path: '/' })
    for await (const _ of streamLines(stream.chunks())) break
    await expect.poll(() => closed).toBe(true)
  })
})

it.each([
  [
    problemError('machine-port-unreachable', {
      host: 'x',
      port: 1,
      reason: 'connect ECONNREFUSED 10.99.0.21:6443',
    }),
    'connection refused',
  ],
  [
    problemError('command-timed-out', { command: 'ssh', timeoutMs: 2000 }),
    'no answer within 2000 ms',
  ],
  [
    problemError('ssh-port-closed', { address: 'x', said: 'Permission denied' }),
    'Permission denied',
  ],
  [problemError('sudo-refused', {}), 'Q3009'],
  [Object.assign(new AggregateError([], ''), { code: 'ECONNREFUSED' }), 'connection refused'],
  [new Error('self-signed certificate'), 'self-signed certificate'],
  ['text', 'text'],
])('returns the reason of %s', (error, reason) => {
  expect(describeError(error)).toBe(reason)
})
