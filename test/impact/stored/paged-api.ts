import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import { groupBy } from '../../../src/base/group-by.js'
import type { KubernetesObject } from '../../../src/client/kubernetes-object.js'
import { ApiClient } from '../../../src/discover/api-client.js'
import { loopbackDial } from '../../client/support/dial.js'

/** Responds instead of the server. Returns false to let the server respond. */
export type Fault = (response: ServerResponse, url: URL) => unknown

export const respondWith =
  (status: number, body = '{}'): Fault =>
  (response) =>
    response.writeHead(status).end(body)

/**
 * Serves lists of these objects in pages until the test ends, for tests without a real API server,
 * and for failures that a real one does not have on request. `faults` are by resource.
 */
export const startPagedApi = async (objects: Iterable<KubernetesObject>) => {
  const byResource = groupBy([...objects], ({ kind }) => `${kind.toLowerCase()}s`)
  const faults: Record<string, Fault> = {}
  const requests: URL[] = []

  const server = createServer((request, response) => {
    const url = new URL(request.url ?? '', 'http://api')
    const [, namespace, resource = ''] =
      /(?:namespaces\/([^/]+)\/)?([^/]+)$/.exec(url.pathname) ?? []
    requests.push(url)

    if (request.method !== 'GET') return response.writeHead(405).end()
    if (faults[resource]?.(response, url)) return
    if (resource === 'version') return response.end('{"gitVersion":"v1.37.3"}')
    if (resource === 'apis') return response.end('{}')
    if (!url.searchParams.has('limit')) return response.writeHead(404).end('{}')

    const all = (byResource.get(resource) ?? []).filter(
      ({ metadata }) => !namespace || metadata.namespace === namespace,
    )
    const start = Number(url.searchParams.get('continue'))
    const end = start + Number(url.searchParams.get('limit'))
    const metadata = end < all.length ? { continue: String(end) } : {}
    response.end(JSON.stringify({ metadata, items: all.slice(start, end) }))
  })

  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const client = new ApiClient({ host: '127.0.0.1', port, dial: loopbackDial() })

  onTestFinished(() => {
    client.close()
    server.close().closeAllConnections()
  })

  const kubeconfig = JSON.stringify({
    clusters: [{ name: 'c', cluster: { server: `http://127.0.0.1:${port}` } }],
    users: [{ name: 'u', user: {} }],
    contexts: [{ name: 'x', context: { cluster: 'c', user: 'u' } }],
    'current-context': 'x',
  })

  return { client, kubeconfig, faults, requests }
}
