import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer as createHttps } from 'node:https'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openPki } from '../../../src/pki/pki.js'
import { named, stacked } from './clusters.js'

/** The certificate of an API server, its key, and its CA. */
export const apiServerTls = async () => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-tls-'))
  const files = await (await openPki(dir)).filesFor(stacked(), named(stacked(), 'cp-1'))
  await rm(dir, { recursive: true })
  const text = (name: string) =>
    String(files.find(({ path }) => path === `/etc/kubernetes/pki/${name}`)?.content)

  return { cert: text('apiserver.crt'), key: text('apiserver.key'), ca: text('ca.crt') }
}

const addresses = ['127.0.0.2', '127.0.0.3']

/** Listens on the same port of 127.0.0.2, 127.0.0.3 and so on. */
export const listenOnAll = async (servers: Server[]): Promise<number> => {
  let port = 0
  for (const [i, server] of servers.entries()) {
    await once(server.listen(port, `127.0.0.${i + 2}`), 'listening')
    port = (server.address() as AddressInfo).port
  }

  return port
}

/**
 * Two control planes on loopback, as a health gate sees them: a connection to the member of each,
 * and /readyz with one of `statuses`.
 */
export const otherControlPlanes = async () => {
  const tls = await apiServerTls()
  const members = addresses.map(() => createServer((socket) => socket.resume()))
  const servers = addresses.map((_, i) =>
    createHttps(tls, (request, response) => {
      others.requestCount++
      response
        .writeHead(request.url === '/readyz' ? (others.statuses[i] ?? 500) : 404)
        .end('answer')
    }),
  )

  const [peerPort, apiPort] = [await listenOnAll(members), await listenOnAll(servers)]
  const streams = addresses.map((address) => connect(peerPort, address))
  await Promise.all(streams.map((stream) => once(stream, 'connect')))

  const others = {
    requestCount: 0,
    statuses: [200, 200],
    environment: { API_PORT: String(apiPort), ETCD_PEER_PORT: String(peerPort) },
    close: () => {
      for (const stream of streams) stream.destroy()
      for (const server of [...members, ...servers]) server.close()
    },
  }

  return others
}
