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
import { neverMs } from '../never.js'
import { TestCa } from './support/certificates.js'
import { loopbackDial } from './support/dial.js'

let ca: TestCa
let server: KeyPair
let client: TlsIdentity
const open: (() => void)[] = []

beforeAll(async () => {
  ca = await TestCa.make()
  server = await ca.leaf('server', { dns: ['kubernetes'], ip: ['127.0.0.1'] })
  client = await ca.identity('someone')
})

afterEach(() => {
  vi.useRealTimers()
  for (const close of open.splice(0)) close()
})

const listen = (it: Server | TlsHttpServer): Promise<number> =>
  new Promise((resolve) => {
    const sockets = new Set<Socket>()
    it.on('connection', (socket: Socket) => {
      sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => sockets.delete(socket))
    })

    open.push(() => {
      it.close()
      for (const socket of sockets) socket.destroy()
    })
    it.listen(0, '127.0.0.1', () => resolve((it.address() as AddressInfo).port))
  })

const clientOf = (
  port: number,
  rest: { tls?: TlsIdentity; serverName?: string } = {},
  deadlineMs = neverMs,
) => {
  const dial = loopbackDial()
  const http = new HttpClient(
    {
      host: '127.0.0.1',
      port,
      dial,
      tls: rest.tls ?? client,
      ...(rest.serverName ? { serverName: rest.serverName } : {}),
    },
    deadlineMs,
  )

  open.push(() => http.close())
  return { http, dial }
}

const tlsServer = (handler: Parameters<typeof createTlsServer>[1]) =>
  createTlsServer({ ...server, ca: ca.ca, requestCert: true, rejectUnauthorized: true }, handler)

const failure = async (work: Promise<unknown>): Promise<TransportError> => {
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
const delivered = async (): Promise<void> => {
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

    const { http, dial } = clientOf(port)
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

    const { http } = clientOf(port)
    const response = await http.request({ method: 'POST', path: '/', body: { text: 'für' } })
    expect(JSON.parse(response.body.toString())).toEqual({
      body: '{"text":"für"}',
      type: 'application/json',
      length: '15',
    })
  })

  it('runs calls in parallel', async () => {
    // The server does not answer before all calls have arrived.
    const waiting: ServerResponse[] = []
    const port = await listen(
      tlsServer((_, response) => {
        waiting.push(response)
        if (waiting.length === 4) for (const one of waiting) one.end('ok')
      }),
    )

    const { http } = clientOf(port)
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

    const { http, dial } = clientOf(port)
    await http.request({ method: 'GET', path: '/' })
    await failure(http.request({ method: 'GET', path: '/cut' }))
    expect(dial.count).toBe(2)

    await http.request({ method: 'GET', path: '/' })
    const before = dial.count
    await failure(http.request({ method: 'POST', path: '/cut', body: {} }))
    expect(dial.count).toBe(before)
  })

  /**
   * After `move`, each connection from before breaks at its next request. It never answers `/held`.
   */
  const movingServer = async () => {
    const known = new Set()
    let hasMoved = false
    const port = await listen(
      tlsServer((request, response) => {
        if (!hasMoved) known.add(request.socket)
        if (hasMoved && known.has(request.socket)) request.socket.destroy()
        else if (request.url !== '/held') response.end('ok')
      }),
    )

    const move = () => {
      hasMoved = true
    }

    return { port, known, move }
  }

  it.each(['GET', 'PUT'])(
    'fails on at most one of its idle connections after the address has moved: %s',
    async (method) => {
      const { port, known, move } = await movingServer()
      const { http } = clientOf(port)
      const send = () => http.request({ method, path: '/' })
      await Promise.all([send(), send(), send()])

      expect(known.size).toBe(3)

      move()
      if (method === 'PUT') await failure(send())
      expect((await send()).status).toBe(200)
    },
  )

  it('uses none of its idle connections after a new connection has broken', async () => {
    const { port, known, move } = await movingServer()
    const { http } = clientOf(port)
    const held = failure(http.request({ method: 'PUT', path: '/held' }))
    await vi.waitFor(() => expect(known.size).toBe(1), 30_000)
    await http.request({ method: 'PUT', path: '/' })
    move()

    const [first] = known
    first.destroy()
    expect(await held).toMatchObject({ reused: false })
    expect((await http.request({ method: 'PUT', path: '/' })).status).toBe(200)
  })
})

describe('phases', () => {
  it('dial: nothing listens', async () => {
    const taken = createTcpServer()
    const port = await listen(taken)
    await new Promise((done) => taken.close(done))

    const fault = await failure(clientOf(port).http.request({ method: 'GET', path: '/' }))
    expect(fault).toMatchObject({
      phase: 'dial',
      outcome: 'definite',
      timedOut: false,
      reason: 'connection refused',
    })
    expect(fault.problem.code).toBe('Q7501')
  })

  it('tls: accepts the connection without responding', async () => {
    stopClock()
    // Three quarters of the deadline.
    const port = await listen(
      createTcpServer((socket) => socket.once('data', () => vi.advanceTimersByTime(300))),
    )
    const fault = await failure(clientOf(port, {}, 400).http.request({ method: 'GET', path: '/' }))

    expect(fault).toMatchObject({
      phase: 'tls',
      outcome: 'definite',
      reason: 'no TLS handshake within 300 ms',
    })
  })

  it('tls: another CA', async () => {
    const other = await TestCa.make()
    const port = await listen(tlsServer((_, response) => response.end()))
    const fault = await failure(
      clientOf(port, { tls: { ...client, ca: other.ca } }).http.request({
        method: 'GET',
        path: '/',
      }),
    )

    expect(fault.phase).toBe('tls')
    expect(fault.problem.code).toBe('Q7502')
  })

  it('tls: a name that is not in the certificate, and one that is', async () => {
    const port = await listen(tlsServer((_, response) => response.end('ok')))
    const fault = await failure(
      clientOf(port, { serverName: 'elsewhere' }).http.request({ method: 'GET', path: '/' }),
    )

    expect(fault.phase).toBe('tls')
    expect(fault.reason).toMatch(/elsewhere/)
    await expect(
      clientOf(port, { serverName: 'kubernetes' }).http.request({ method: 'GET', path: '/' }),
    ).resolves.toMatchObject({
      status: 200,
    })
  })

  it('first-byte: receives the request without responding', async () => {
    stopClock()
    const silent = tlsServer(() => {})
    const call = failure(
      clientOf(await listen(silent)).http.request({
        method: 'POST',
        path: '/',
        body: {},
        deadlineMs: 300,
      }),
    )

    await once(silent, 'request')
    vi.advanceTimersByTime(299)
    expect(await Promise.race([call, delivered()])).toBeUndefined()

    vi.advanceTimersByTime(1)
    expect(await call).toMatchObject({ phase: 'first-byte', outcome: 'unknown', timedOut: true })
  })

  it('body: the response stalls, or the connection is closed in the middle', async () => {
    stopClock()
    const port = await listen(
      tlsServer((request, response) => {
        response.writeHead(200, { 'content-length': '100' })
        response.write('half', () =>
          delivered().then(() =>
            request.url === '/cut' ? request.socket.destroy() : vi.advanceTimersByTime(300),
          ),
        )
      }),
    )

    const { http } = clientOf(port)
    expect(
      await failure(http.request({ method: 'GET', path: '/', deadlineMs: 300 })),
    ).toMatchObject({ phase: 'body', timedOut: true })
    expect(
      await failure(http.request({ method: 'GET', path: '/cut', deadlineMs: 1000 })),
    ).toMatchObject({ phase: 'body', timedOut: false })
  })

  it('ends at once with the reason of the caller, in every phase', async () => {
    const port = await listen(createTcpServer(() => {}))
    const stop = new AbortController()
    const reason = new Error('stopped by hand')
    const call = clientOf(port).http.request({ method: 'GET', path: '/', signal: stop.signal })
    setTimeout(() => stop.abort(reason), 50)

    await expect(call).rejects.toBe(reason)
    await expect(
      clientOf(port).http.request({ method: 'GET', path: '/', signal: stop.signal }),
    ).rejects.toBe(reason)
  })

  it('leaves no connection open after a failed call', async () => {
    const port = await listen(createTcpServer(() => {}))
    const { http, dial } = clientOf(port, {}, 200)
    await failure(http.request({ method: 'GET', path: '/' }))
    await expect.poll(() => dial.sockets.every((socket) => socket.destroyed)).toBe(true)
  })
})

describe('streams', () => {
  it('returns lines as they arrive, for every size of chunks', async () => {
    const port = await listen(
      tlsServer((_, response) => {
        const bytes = Buffer.from('first\nsecönd\n\nthird')
        let at = 0
        const timer = setInterval(() => {
          if (at >= bytes.length) {
            clearInterval(timer)
            response.end()
          } else {
            response.write(bytes.subarray(at, ++at))
          }
        }, 1)
      }),
    )

    const stream = await clientOf(port).http.stream({ method: 'GET', path: '/' })
    const seen: string[] = []
    for await (const line of streamLines(stream.chunks())) seen.push(line)
    expect(seen).toEqual(['first', 'secönd', 'third'])
  })

  it('continues after the deadline of the call, and ends after a time without data', async () => {
    stopClock()
    const slow = tlsServer((_, response) => response.write('a\n'))
    const asked = once(slow, 'request')

    const stream = await clientOf(await listen(slow)).http.stream({
      method: 'GET',
      path: '/',
      deadlineMs: 250,
    })

    const [, response] = await asked
    const seen: string[] = []
    const reading = failure(
      (async () => {
        for await (const line of streamLines(stream.chunks({ idleMs: 400 }))) seen.push(line)
      })(),
    )

    await delivered()
    vi.advanceTimersByTime(300)
    response.write('b\n')
    await delivered()
    vi.advanceTimersByTime(400)

    const fault = await reading
    expect(seen).toEqual(['a', 'b'])
    expect(fault).toMatchObject({ phase: 'body', timedOut: true })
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

    const stream = await clientOf(port).http.stream({ method: 'GET', path: '/' })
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
