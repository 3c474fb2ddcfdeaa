import { createServer, type IncomingMessage } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, connect, type Server, type Socket } from 'node:net'
import { afterEach, describe, expect, it } from 'vitest'
import { findDownloadProxy, request } from '../../src/bundle/request.js'
import { TestCa } from '../client/support/certificates.js'

const variables = ['http_proxy', 'https_proxy', 'NO_PROXY', 'NODE_TLS_REJECT_UNAUTHORIZED'] as const
const originalValues = variables.map((name) => process.env[name])
const servers: (Server & { closeAllConnections?(): void })[] = []

afterEach(() => {
  for (const [i, name] of variables.entries()) {
    if (originalValues[i] === undefined) delete process.env[name]
    else process.env[name] = originalValues[i]
  }

  for (const server of servers.splice(0)) {
    server.close()
    server.closeAllConnections?.()
  }
})

const listen = async (server: Server): Promise<number> => {
  servers.push(server)
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done))
  return (server.address() as AddressInfo).port
}

const get = async (url: string, headers = {}): Promise<string> => {
  const { status, body } = await request(url, {
    method: 'GET',
    headers,
    signal: new AbortController().signal,
  })

  const parts: Buffer[] = []
  for await (const part of body) parts.push(part)
  return `${status} ${Buffer.concat(parts)}`
}

describe('a proxy', () => {
  it.each([
    [{ HTTPS_PROXY: 'http://proxy:3128' }, 'http://proxy:3128/'],
    [{ https_proxy: 'proxy:3128' }, 'http://proxy:3128/'],
    [{ HTTP_PROXY: 'http://proxy:3128' }, undefined],
    [{ HTTPS_PROXY: 'http://proxy:3128', NO_PROXY: 'other.example, .example.com' }, undefined],
    [{ HTTPS_PROXY: 'http://proxy:3128', no_proxy: 'dl.example.com' }, undefined],
    [{ HTTPS_PROXY: 'http://proxy:3128', NO_PROXY: 'example.org,ple.com' }, 'http://proxy:3128/'],
    [{ HTTPS_PROXY: 'http://proxy:3128', NO_PROXY: '*' }, undefined],
  ])('is chosen by the environment %j', (env, expected) => {
    expect(findDownloadProxy(new URL('https://dl.example.com/x'), env)?.href).toBe(expected)
  })

  it.each([
    ['https://10.1.2.3', '10.0.0.0/8', false],
    ['https://11.1.2.3', '10.0.0.0/8', true],
    ['https://10.1.2.3', '10.0.0.0/33', true],
    ['https://[fd00::1]', '10.0.0.0/8,fd00::/8', false],
    ['https://dl.example.com', 'Example.COM', false],
    ['http://dl.example.com', 'example.com:80', false],
    ['http://dl.example.com', 'example.com:443', true],
    ['http://localhost', '', false],
  ])('for %s with NO_PROXY "%s" is used: %s', (url, NO_PROXY, isUsed) => {
    expect(
      findDownloadProxy(new URL(url), { HTTPS_PROXY: 'proxy', HTTP_PROXY: 'proxy', NO_PROXY })
        ?.host,
    ).toBe(isUsed ? 'proxy' : undefined)
  })

  it('tunnels HTTPS and forwards plain HTTP requests', async () => {
    const { key, cert } = await (await TestCa.make()).leaf('server', { dns: ['dl.example'] })
    const port = await listen(
      createTlsServer({ key, cert }, (incoming, response) =>
        response.end(`secure ${incoming.headers.host}${incoming.url}`),
      ),
    )

    const proxyRequests: string[] = []
    const record = ({ method, url, headers }: IncomingMessage) =>
      proxyRequests.push(`${method} ${url} ${headers['proxy-authorization']}`)

    const proxy = createServer((incoming, response) => {
      record(incoming)
      response.end('plain')
    })

    proxy.on('connect', (incoming: IncomingMessage, client: Socket) => {
      record(incoming)
      const server = connect(port, '127.0.0.1', () => {
        client.write('HTTP/1.1 200 OK\r\n\r\n')
        server.pipe(client).pipe(server)
      })

      for (const socket of [client, server]) socket.on('error', () => undefined)
    })

    process.env.http_proxy =
      process.env.https_proxy = `http://me:p%40ss@127.0.0.1:${await listen(proxy)}`
    process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0'
    expect(await get('https://dl.example/a?b')).toBe('200 secure dl.example/a?b')
    expect(await get('http://dl.example/c')).toBe('200 plain')

    const credentials = `Basic ${Buffer.from('me:p@ss').toString('base64')}`
    expect(proxyRequests).toEqual([
      `CONNECT dl.example:443 ${credentials}`,
      `GET http://dl.example/c ${credentials}`,
    ])
  })

  it('is named if it refuses the connection', async () => {
    const proxy = createServer()
    proxy.on('connect', (_: IncomingMessage, client: Socket) =>
      client.end('HTTP/1.1 403 Forbidden\r\n\r\n'),
    )

    const port = await listen(proxy)
    process.env.https_proxy = `http://127.0.0.1:${port}`
    await expect(get('https://dl.example/')).rejects.toMatchObject({
      cause: { message: `the proxy 127.0.0.1:${port}: 403 Forbidden` },
    })
  })
})

it('follows redirects, and sends credentials only to the first server', async () => {
  const authorizations: (string | undefined)[] = []
  const second = await listen(
    createServer((incoming, response) => {
      authorizations.push(incoming.headers.authorization)
      response.end('there')
    }),
  )

  const first = await listen(
    createServer((incoming, response) => {
      authorizations.push(incoming.headers.authorization)
      response
        .writeHead(302, { location: incoming.url === '/a' ? '/b' : `http://127.0.0.1:${second}/c` })
        .end('moved')
    }),
  )

  expect(await get(`http://127.0.0.1:${first}/a`, { authorization: 'Bearer x' })).toBe('200 there')
  expect(authorizations).toEqual(['Bearer x', 'Bearer x', undefined])
})

it('verifies the certificate of a server', async () => {
  const { key, cert } = await (await TestCa.make()).leaf('server', { dns: ['localhost'] })
  const server = createTlsServer({ key, cert }, (_, response) => response.end('secure'))
  const url = `https://localhost:${await listen(server)}/`

  await expect(get(url)).rejects.toMatchObject({
    cause: { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' },
  })

  process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0'
  expect(await get(url)).toBe('200 secure')
})

it('logs in to a mirror with the credentials in its address', async () => {
  const port = await listen(
    createServer(({ headers }, response) => response.end(headers.authorization)),
  )

  expect(await get(`http://me:p%40ss@127.0.0.1:${port}/`)).toBe(`200 Basic ${btoa('me:p@ss')}`)
})
