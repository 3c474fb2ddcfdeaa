// Serves lists of objects in pages on loopback, without TLS. It stands in for an API server in unit
// tests, for failures that a real one does not have on request, and for sizes that take it minutes
// to load.

import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { KubernetesObject } from '../../../../src/client/kubernetes-object.js'

/** Responds instead of the server. Returns false to let the server respond. */
export type Fault = (response: ServerResponse, url: URL) => unknown

export interface PageServer {
  port: number
  /** The text of a kubeconfig. */
  kubeconfig: string
  /** By resource, such as `pods`. */
  faults: Record<string, Fault>
  requests: URL[]
  close(): void
}

/** Serializes each object once, under `RESOURCE` and `namespaces/NAME/RESOURCE`. */
const recordCollections = (objects: Iterable<KubernetesObject>): Map<string, Buffer[]> => {
  const collections = new Map<string, Buffer[]>()
  for (const object of objects) {
    const resource = `${object.kind.toLowerCase()}s`
    const json = Buffer.from(JSON.stringify(object))

    for (const key of [resource, `namespaces/${object.metadata.namespace}/${resource}`]) {
      const items = collections.get(key) ?? []
      items.push(json)
      collections.set(key, items)
    }
  }

  return collections
}

const comma = Buffer.from(',')

const renderPage = (items: readonly Buffer[], query: URLSearchParams): Buffer => {
  const start = Number(query.get('continue'))
  const end = start + Number(query.get('limit'))
  const metadata = end < items.length ? { continue: String(end) } : {}
  const parts = items.slice(start, end).flatMap((item) => [comma, item])

  return Buffer.concat([
    Buffer.from(`{"metadata":${JSON.stringify(metadata)},"items":[`),
    ...parts.slice(1),
    Buffer.from(']}'),
  ])
}

export const startPageServer = async (objects: Iterable<KubernetesObject>): Promise<PageServer> => {
  const collections = recordCollections(objects)
  const faults: Record<string, Fault> = {}
  const requests: URL[] = []

  const server = createServer((request, response) => {
    const url = new URL(request.url ?? '', 'http://api')
    const [collection = '', resource = ''] =
      /(?:namespaces\/[^/]+\/)?([^/]+)$/.exec(url.pathname) ?? []
    requests.push(url)

    if (request.method !== 'GET') return response.writeHead(405).end()
    if (faults[resource]?.(response, url)) return
    if (resource === 'version') return response.end('{"gitVersion":"v1.37.3"}')
    if (resource === 'apis') return response.end('{}')
    if (!url.searchParams.has('limit')) return response.writeHead(404).end('{}')

    response.end(renderPage(collections.get(collection) ?? [], url.searchParams))
  })

  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo

  const kubeconfig = JSON.stringify({
    clusters: [{ name: 'c', cluster: { server: `http://127.0.0.1:${port}` } }],
    users: [{ name: 'u', user: {} }],
    contexts: [{ name: 'x', context: { cluster: 'c', user: 'u' } }],
    'current-context': 'x',
  })

  return { port, kubeconfig, faults, requests, close: () => server.close().closeAllConnections() }
}
