import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import { afterEach, expect, it } from 'vitest'
import { buildProxyAuthHeader, dialThroughProxy } from '../../src/client/proxy.js'
import { dialDirectly } from '../../src/machine/dial.js'
import { neverMs } from '../support/never.js'

let server: Server | undefined
const sockets: Duplex[] = []

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy()
  server?.close()
})

/** A proxy that forwards nothing. It echoes what it gets after its response, if it has one. */
const startProxy = async (status?: string) => {
  const requests: IncomingMessage[] = []
  server = createServer().on('connect', (request, socket) => {
    requests.push(request)
    sockets.push(socket.on('error', () => undefined))
    if (status) socket.write(`HTTP/1.1 ${status}\r\n\r\n`)
    socket.pipe(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  const url = new URL(`http://me:secret@127.0.0.1:${(server.address() as AddressInfo).port}`)
  return { requests, host: url.host, dial: dialThroughProxy(url, dialDirectly, '') }
}

const basic = (text: string) => ({ 'proxy-authorization': `Basic ${btoa(text)}` })

it.each([
  ['http://proxy', {}],
  ['http://:secret@proxy', {}],
  ['http://me@proxy', basic('me:')],
  ['http://m%40e:p%3Ass@proxy', basic('m@e:p:ss')],
])('the proxy %s gets the headers %j', (url, headers) => {
  expect(buildProxyAuthHeader(new URL(url))).toEqual(headers)
})

it('a tunnel to an IPv6 address carries data', async () => {
  const { requests, dial } = await startProxy('200 OK')

  const socket = await dial('::1', 6443, { timeoutMs: neverMs })
  sockets.push(socket)
  socket.write('hello')

  expect(String(await once(socket, 'data'))).toBe('hello')
  expect(requests).toMatchObject([
    { url: '[::1]:6443', headers: { host: '[::1]:6443', ...basic('me:secret') } },
  ])
})

it('a refusal is quoted, even if it resembles a network error', async () => {
  const { host, dial } = await startProxy('502 ECONNREFUSED')

  await expect(dial('localhost', 443, { timeoutMs: neverMs })).rejects.toThrow(
    `the proxy ${host}: 502 ECONNREFUSED`,
  )
})

it('a proxy that does not respond is named', async () => {
  const { host, dial } = await startProxy()

  await expect(dial('localhost', 443, { timeoutMs: 100 })).rejects.toThrow(`the proxy ${host}: `)
})
