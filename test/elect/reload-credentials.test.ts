import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createPlainServer } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { afterEach, expect, it } from 'vitest'
import { HttpClient } from '../../src/client/http.js'
import { createElectionCandidate, openLock } from '../../src/elect/open-lock.js'
import { createTlsReloader } from '../../src/elect/reload-credentials.js'
import { TestCa } from '../client/support/certificates.js'
import { loopbackDial } from '../client/support/dial.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-renewed-'))
const cleanups: (() => void)[] = [() => rmSync(dir, { recursive: true, force: true })]

afterEach(() => {
  for (const close of cleanups.splice(0).reverse()) close()
})

it('uses a renewed client certificate for the next connection, when its key was renewed, too', async () => {
  const ca = await TestCa.make()
  const server = createServer(
    { ...(await ca.leaf('server', { ip: ['127.0.0.1'] })), ca: ca.ca, requestCert: true },
    (request, response) => {
      response.setHeader('connection', 'close')
      response.end((request.socket as TLSSocket).getPeerCertificate().subject.CN)
    },
  )

  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  cleanups.push(() => server.close())

  const write = async (
    name: string,
    parts: readonly ('cert' | 'key')[] = ['cert', 'key'],
  ): Promise<void> => {
    const leaf = await ca.identity(name)
    for (const part of parts) writeFileSync(join(dir, part), leaf[part] ?? '')
  }

  await write('first')

  const read = () => ({
    ca: ca.ca,
    cert: readFileSync(join(dir, 'cert'), 'utf8'),
    key: readFileSync(join(dir, 'key'), 'utf8'),
  })

  const { port } = server.address() as AddressInfo
  const http = new HttpClient(
    { host: '127.0.0.1', port, dial: loopbackDial(), tls: createTlsReloader(read) },
    5000,
  )

  cleanups.push(() => http.close())
  const getPresentedName = async (): Promise<string> =>
    String((await http.request({ method: 'GET', path: '/' })).body)

  expect(await getPresentedName()).toBe('first')

  await write('half', ['cert'])
  expect(await getPresentedName()).toBe('first')

  await write('second')
  expect(await getPresentedName()).toBe('second')
})

it('uses a renewed client certificate when the server refuses the one of an open connection', async () => {
  const ca = await TestCa.make()
  const valid = { name: 'first' }
  const handledRequests: string[] = []

  const server = createServer(
    { ...(await ca.leaf('server', { ip: ['127.0.0.1'] })), ca: ca.ca, requestCert: true },
    (request, response) => {
      // Like an API server, which checks the certificate for each request, not only for each
      // connection.
      const name = (request.socket as TLSSocket).getPeerCertificate().subject.CN
      response.statusCode = name === valid.name ? 200 : 401
      if (name === valid.name) handledRequests.push(`${request.method} ${name}`)
      response.end(name)
    },
  )

  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  cleanups.push(() => server.close())

  let identity = await ca.identity('first')
  const { port } = server.address() as AddressInfo
  const http = new HttpClient(
    { host: '127.0.0.1', port, dial: loopbackDial(), tls: createTlsReloader(() => identity) },
    5000,
  )

  cleanups.push(() => http.close())
  const put = async (): Promise<number> =>
    (await http.request({ method: 'PUT', path: '/', body: {} })).status

  expect(await put()).toBe(200)

  identity = await ca.identity('second')
  valid.name = 'second'
  expect(await put()).toBe(200)
  expect(handledRequests).toEqual(['PUT first', 'PUT second'])

  // Without another certificate, the server's response is returned.
  valid.name = 'third'
  expect(await put()).toBe(401)
})

it('uses a renewed token of a kubeconfig', async () => {
  const authorizationHeaders: unknown[] = []
  const server = createPlainServer((request, response) => {
    authorizationHeaders.push(request.headers.authorization)
    response.statusCode = 404
    response.end('{}')
  })

  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  cleanups.push(() => server.close())

  const { port } = server.address() as AddressInfo
  const directory = mkdtempSync(join(tmpdir(), 'quorate-token-'))
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }))

  const kubeconfig = join(directory, 'config')

  const write = (token: string): void =>
    writeFileSync(
      kubeconfig,
      JSON.stringify({
        'current-context': 'a',
        contexts: [{ name: 'a', context: { cluster: 'a', user: 'a' } }],
        clusters: [{ name: 'a', cluster: { server: `http://127.0.0.1:${port}` } }],
        users: [{ name: 'a', user: { token } }],
      }),
    )

  write('one')
  const lock = openLock({ name: 'x', kubeconfig }, createElectionCandidate(), 5000)
  cleanups.push(() => lock.close())
  await lock.read({ deadlineMs: 5000 })
  write('two')
  await lock.read({ deadlineMs: 5000 })

  // While the file is being replaced, the last token stays in use.
  writeFileSync(kubeconfig, '')
  await lock.read({ deadlineMs: 5000 })

  expect(authorizationHeaders).toEqual(['Bearer one', 'Bearer two', 'Bearer two'])
})
