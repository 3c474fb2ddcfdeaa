import { createServer as createPlainServer } from 'node:http'
import {
  constants,
  createSecureServer,
  type Http2ServerRequest,
  type Http2ServerResponse,
} from 'node:http2'
import { createServer as createHttp1Server } from 'node:https'
import type { AddressInfo, Server, Socket } from 'node:net'
import { afterEach, beforeAll, describe, expect, it } from 'vitest'
import { HttpClient } from '../../src/client/http.js'
import type { HttpRequest } from '../../src/client/http-message.js'
import { isRead, ReadPass } from '../../src/client/read-pass.js'
import type { Dial, TlsIdentity } from '../../src/client/transport.js'
import type { KeyPair } from '../../src/pki/issue.js'
import { neverMs } from '../support/never.js'
import { TestCa } from './support/certificates.js'
import { loopbackDial } from './support/dial.js'

type Handler = (request: Http2ServerRequest, response: Http2ServerResponse, count: number) => void

let leaf: KeyPair
let tls: TlsIdentity
const cleanups: (() => void)[] = []

beforeAll(async () => {
  const ca = await TestCa.make()
  leaf = await ca.leaf('server', { ip: ['127.0.0.1'] })
  tls = await ca.identity('someone')
})

afterEach(() => {
  for (const close of cleanups.splice(0)) close()
})

const servers = {
  'HTTP/2': () => createSecureServer({ ...leaf, allowHTTP1: true }),
  'HTTP/1.1': () => createHttp1Server(leaf),
  'HTTP/1.1 without TLS': () => createPlainServer(),
}
type Kind = keyof typeof servers

const respondWithCount: Handler = (_request, response, count) => response.end(String(count))

/** Requests for /held get no response until the test ends them. */
const serve = async (kind: Kind, handle = respondWithCount) => {
  const requests: string[] = []
  const held: Http2ServerResponse[] = []
  const sockets: Socket[] = []
  const server: Server = servers[kind]()

  server.on('connection', (socket) => sockets.push(socket))
  server.on('request', (request: Http2ServerRequest, response: Http2ServerResponse) => {
    requests.push(`${request.method} ${request.url} ${request.httpVersion}`)
    request.resume()
    if (request.url === '/held') held.push(response)
    else handle(request, response, requests.length)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))

  const dial = loopbackDial()
  const pass = new ReadPass()
  const { port } = server.address() as AddressInfo
  const login = kind === 'HTTP/1.1 without TLS' ? {} : { tls }
  const client = new HttpClient({ host: '127.0.0.1', port, dial, pass, ...login }, neverMs)

  cleanups.push(() => {
    client.close()
    server.close()
    for (const socket of sockets) socket.destroy()
  })

  const get = async (path: string, options: Partial<HttpRequest> = {}): Promise<string> =>
    (await client.request({ method: 'GET', path, ...options })).body.toString()
  return { client, get, pass, dial, requests, held, sockets }
}

describe.each(Object.keys(servers) as Kind[])('a pass over %s', (kind) => {
  it('sends a read once, and keeps its connection when it forgets', async () => {
    const { get, pass, dial } = await serve(kind)
    expect(await Promise.all([get('/a'), get('/a')])).toEqual(['1', '1'])
    expect(await get('/a')).toBe('1')

    pass.forget()
    expect(await get('/a')).toBe('2')
    expect(dial.count).toBe(1)
  })

  it('gives each caller its own body', async () => {
    const { client, get } = await serve(kind)
    const { body } = await client.request({ method: 'GET', path: '/a' })
    body.fill('x')

    expect(await get('/a')).toBe('1')
  })

  it('tells reads apart by their headers and bodies', async () => {
    const { get } = await serve(kind)
    const post = (body: object) => get('/a', { method: 'POST', readOnly: true, body })

    expect([await get('/a'), await get('/a', { headers: { accept: 'x' } })]).toEqual(['1', '2'])
    expect([await post({ n: 1 }), await post({ n: 2 }), await post({ n: 1 })]).toEqual([
      '3',
      '4',
      '3',
    ])
  })

  it('is not held up by a slow read', async () => {
    const { get, held } = await serve(kind)
    const slow = get('/held')
    await expect.poll(() => held.length).toBe(1)

    expect(await get('/a')).toBe('2')
    held[0]?.end('late')
    expect(await slow).toBe('late')
  })

  it('serves a caller although the first one aborts and another times out', async () => {
    const { get, held, requests } = await serve(kind)
    const controller = new AbortController()
    const aborted = get('/held', { signal: controller.signal })
    const patient = get('/held')
    await expect.poll(() => held.length).toBe(1)

    controller.abort(new Error('cancelled'))
    await expect(aborted).rejects.toThrow('cancelled')
    await expect(get('/held', { deadlineMs: 20 })).rejects.toMatchObject({
      phase: 'first-byte',
      timedOut: true,
    })

    held[0]?.end('late')
    expect(await patient).toBe('late')
    expect(requests).toHaveLength(1)
  })

  it('closes the connection after a timeout, and sends the read again for the next caller', async () => {
    const { get, held, dial } = await serve(kind)
    await get('/a')
    await expect(get('/held', { deadlineMs: 50 })).rejects.toMatchObject({ timedOut: true })
    await expect.poll(() => dial.sockets[0]?.destroyed).toBe(true)

    const retry = get('/held')
    await expect.poll(() => dial.count === 2 && held.length === 2).toBe(true)
    held[1]?.end('late')
    expect(await retry).toBe('late')
  })

  it.each([500, 503, 429])('does not remember the status %i', async (status) => {
    const { get } = await serve(kind, (_request, response, count) => {
      response.writeHead(status).end(String(count))
    })

    expect([await get('/a'), await get('/a')]).toEqual(['1', '2'])
  })

  it('fails a response that ends early', async () => {
    const { get, sockets } = await serve(kind, (_request, response) => {
      response.write('half', () => setTimeout(() => sockets[0]?.destroy(), 20))
    })

    await expect(get('/a')).rejects.toMatchObject({ timedOut: false, outcome: 'unknown' })
  })

  it('fails the reads in progress when it is closed, and repeats none', async () => {
    const { client, get, held, dial } = await serve(kind)
    const read = get('/held')
    await expect.poll(() => held.length).toBe(1)
    held[0]?.write('half')
    await get('/a')

    const dialCount = dial.count
    client.close()
    await expect(read).rejects.toMatchObject({ outcome: 'unknown' })
    expect(dial.count).toBe(dialCount)
  })

  it('repeats a read on a new connection after 401 on a used one', async () => {
    const { get, dial } = await serve(kind, (_request, response, count) => {
      response.writeHead(count === 2 ? 401 : 200).end(String(count))
    })

    expect([await get('/a'), await get('/b')]).toEqual(['1', '3'])
    expect(dial.count).toBe(2)
  })
})

describe('a pass', () => {
  it('sends writes over HTTP/1.1, each of them, and then reads again', async () => {
    const { get, requests } = await serve('HTTP/2')
    await get('/a')
    await get('/a', { method: 'PUT' })
    await get('/a', { method: 'PUT' })
    await get('/a')

    expect(requests).toEqual(['GET /a 2.0', 'PUT /a 1.1', 'PUT /a 1.1', 'GET /a 2.0'])
  })

  it('does not share a read that began before it forgot', async () => {
    const { get, pass, held } = await serve('HTTP/2')
    const before = get('/held')
    await expect.poll(() => held.length).toBe(1)

    pass.forget()
    held[0]?.end('old')
    expect(await before).toBe('old')

    const after = get('/held')
    await expect.poll(() => held.length).toBe(2)
    held[1]?.end('new')
    expect(await after).toBe('new')
  })

  it('sends every request to a pod', async () => {
    const { get } = await serve('HTTP/2')
    const path = '/api/v1/namespaces/a/pods/b:80/proxy/healthz'

    expect([await get(path), await get(path)]).toEqual(['1', '2'])
  })

  it('opens a new connection for a read that asks for one', async () => {
    const { get, dial } = await serve('HTTP/2')
    await get('/a')
    await get('/a', { headers: { connection: 'close' } })

    expect(dial.count).toBe(2)
  })

  it('repeats a refused stream, but not for ever', async () => {
    const { get } = await serve('HTTP/2', ({ stream, url }, response, count) => {
      if (url === '/a' && count === 3) response.end('accepted')
      else stream.on('error', () => {}).close(constants.NGHTTP2_REFUSED_STREAM)
    })

    expect(await get('/a')).toBe('accepted')
    await expect(get('/b')).rejects.toMatchObject({ reason: expect.stringMatching(/REFUSED/) })
  })

  it('lets a slow server finish the other reads after a timeout', async () => {
    const { get, held, requests, dial } = await serve('HTTP/2', () => {})
    const slow = get('/held')
    await expect.poll(() => held.length).toBe(1)
    await expect(get('/a', { deadlineMs: 20 })).rejects.toMatchObject({ timedOut: true })

    // This outlasts the time in which the server must answer a ping.
    await expect(get('/b', { deadlineMs: 2500 })).rejects.toMatchObject({ timedOut: true })
    held[0]?.end('late')
    expect(await slow).toBe('late')
    expect(requests.filter((request) => request.includes('/held'))).toHaveLength(1)
    await expect.poll(() => dial.sockets[0]?.destroyed).toBe(true)
  })

  it('shares few connections to a server without HTTP/2', async () => {
    const { get, dial } = await serve('HTTP/1.1')
    await Promise.all(Array.from({ length: 20 }, (_, index) => get(`/${index}`)))

    expect(dial.count).toBeLessThan(20)
  })

  it('names an unreachable host to each caller at its own deadline, and then stops dialling', async () => {
    const signals: (AbortSignal | undefined)[] = []
    const dial: Dial = (_host, _port, { signal }) =>
      new Promise((_resolve, reject) => {
        signals.push(signal)
        signal?.addEventListener('abort', () => reject(signal.reason))
      })
    const client = new HttpClient({ host: '127.0.0.1', port: 1, tls, dial, pass: new ReadPass() })

    const errors = await Promise.all(
      [20, 80].map((connectMs) =>
        client.request({ method: 'GET', path: `/${connectMs}`, connectMs }).catch((error) => error),
      ),
    )

    expect(errors).toMatchObject([
      { phase: 'dial', reason: 'no answer within 20 ms' },
      { phase: 'dial', reason: 'no answer within 80 ms' },
    ])
    expect(signals.map((signal) => signal?.aborted)).toEqual([true])
  })

  it.each([
    ['PATCH', '/api/v1/nodes/a?fieldManager=x&dryRun=All', true],
    ['POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', true],
    ['POST', '/api/v1/namespaces/a/pods/b/eviction', false],
    ['POST', '/v3/kv/txn', false],
    ['DELETE', '/api/v1/nodes/a?dryRun=All', false],
  ])('knows whether %s %s is a read', (method, path, expected) => {
    expect(isRead({ method, path, repeatable: true })).toBe(expected)
  })
})
