import {
  constants,
  createSecureServer,
  type Http2SecureServer,
  type Http2ServerRequest,
  type Http2ServerResponse,
} from 'node:http2'
import type { FinalState } from '../../../../src/drill/history/types.js'
import { TestCa } from '../../../client/support/certificates.js'

interface StoredObject {
  metadata: {
    name: string
    labels?: Record<string, string>
    resourceVersion: string
    generation?: number
  }
  data?: { v: string }
  status?: unknown
}

/**
 * ok: normal. 500: every response has this status. after-headers: the body never arrives. mute: no
 * response. late: 300 ms late. no-namespace: nothing can be created.
 */
export type ApiMode = 'ok' | '500' | 'after-headers' | 'mute' | 'late' | 'no-namespace'

/**
 * Simulates the part of an API server that the load client uses, on loopback with TLS and both HTTP
 * versions: ConfigMaps with revisions, lists, watches.
 */
export class TestApi {
  mode: ApiMode = 'ok'
  revision = 100
  /** Applies this many writes without responding, so that their outcome is unknown. */
  swallow = 0
  /** Rejects this many HTTP/2 streams without processing them. */
  refuse = 0
  /** Responds to this many requests with status 500. */
  fail = 0
  readonly #objects = new Map<string, StoredObject>()
  readonly #log: { type: string; object: StoredObject }[] = []
  readonly #watchers = new Set<{ set: string; write: (line: string) => void }>()
  #server: Http2SecureServer | undefined
  port = 0
  tls = { ca: '', cert: '', key: '' }

  async start(): Promise<void> {
    const ca = await TestCa.make()
    const [server, client] = [
      await ca.leaf('api', { dns: ['kubernetes'], ip: ['127.0.0.1'] }),
      await ca.leaf('admin'),
    ]

    this.tls = { ca: ca.ca, cert: client.cert, key: client.key }
    const options = {
      ...server,
      ca: ca.ca,
      requestCert: true,
      rejectUnauthorized: true,
      allowHTTP1: true,
    }

    const httpServer = createSecureServer(
      options,
      (request, response) => void this.#serve(request, response),
    )
    httpServer.on('sessionError', () => undefined)
    httpServer.on('error', () => undefined)
    this.#server = httpServer
    await new Promise<void>((resolve) => httpServer.listen(0, '127.0.0.1', () => resolve()))
    this.port = (httpServer.address() as { port: number }).port
  }

  stop(): void {
    this.#server?.close()
  }

  /** Creates an object of a set without a request. Returns its revision. */
  create(set: string, name: string): number {
    const object = { metadata: { name, labels: { 'quorate.dev/set': set } }, data: { v: name } }
    this.#handle(
      'POST',
      new URL('https://kubernetes/api/v1/namespaces/drill/configmaps'),
      JSON.stringify(object),
    )

    return this.revision
  }

  /** Names of all existing namespaces. */
  namespaces(): string[] {
    return [...this.#objects.keys()].flatMap((key) =>
      key.startsWith('namespaces/') ? [key.slice('namespaces/'.length)] : [],
    )
  }

  final(set: string): FinalState {
    const objects = [...this.#objects.values()].filter(
      (candidate) => candidate.metadata.labels?.['quorate.dev/set'] === set,
    )
    const items = objects.map((candidate) => [
      candidate.metadata.name,
      { value: candidate.data?.v ?? '', revision: Number(candidate.metadata.resourceVersion) },
    ])

    return { source: 'api', revision: this.revision, items: Object.fromEntries(items) }
  }

  async #serve(request: Http2ServerRequest, response: Http2ServerResponse): Promise<void> {
    request.on('error', () => undefined)
    response.on('error', () => undefined)
    if (this.refuse > 0 && request.httpVersion === '2.0') {
      this.refuse--
      request.stream.close(constants.NGHTTP2_REFUSED_STREAM)
      return
    }

    let body = ''
    for await (const part of request as AsyncIterable<Buffer>) body += part.toString('utf8')
    if (this.mode === 'mute') return

    if (this.mode === 'late') await new Promise((resolve) => setTimeout(resolve, 300))
    const url = new URL(request.url ?? '/', 'https://kubernetes')
    if (this.fail > 0) {
      this.fail--
      return this.#respond(response, 500, { reason: 'InternalError' })
    }

    if (this.mode === '500') return this.#respond(response, 500, { reason: 'InternalError' })
    if (this.mode === 'after-headers') {
      response.writeHead(200, { 'content-type': 'application/json', 'content-length': '100' })
      response.write('{')
      return
    }

    if (url.searchParams.get('watch')) return this.#watch(request, response, url)
    if (this.mode === 'no-namespace' && request.method === 'POST') {
      this.#respond(response, 404, { reason: 'NotFound' })
      return
    }

    const [status, responseBody] = this.#handle(request.method ?? 'GET', url, body)
    if (this.swallow > 0 && request.method !== 'GET') {
      this.swallow--
      return
    }

    this.#respond(response, status, responseBody)
  }

  #respond(response: Http2ServerResponse, status: number, responseBody: unknown): void {
    if (response.writableEnded || response.destroyed) return
    response.writeHead(status, { 'content-type': 'application/json' })
    response.end(JSON.stringify(responseBody))
  }

  #handle(method: string, url: URL, body: string): [number, unknown] {
    const [, collection = '', name] =
      /\/(configmaps|replicasets|pods|namespaces)(?:\/([^/]+))?$/.exec(url.pathname) ?? []
    if (collection === '' || name === 'default') {
      return [200, { kind: 'Namespace', metadata: { name: 'default' } }]
    }

    const pathKey = `${collection}/${name ?? ''}`
    if (method === 'GET' && name === undefined) {
      const [label = '', value] = url.searchParams.get('labelSelector')?.split('=') ?? []
      const matchesSelector = (labelValue?: string): boolean =>
        value === undefined ? labelValue !== undefined : labelValue === value

      const objects = [...this.#objects].flatMap(([key, candidate]) =>
        key.startsWith(pathKey) && matchesSelector(candidate.metadata.labels?.[label])
          ? [candidate]
          : [],
      )
      return [200, { metadata: { resourceVersion: String(this.revision) }, items: objects }]
    }

    if (method === 'GET') {
      return this.#objects.has(pathKey)
        ? [200, this.#objects.get(pathKey)]
        : [404, { reason: 'NotFound' }]
    }

    const submitted = (body ? JSON.parse(body) : {}) as StoredObject
    const key = method === 'POST' ? `${collection}/${submitted.metadata.name}` : pathKey
    const existing = this.#objects.get(key)
    if (method === 'POST' && existing) return [409, { reason: 'AlreadyExists' }]
    if (method !== 'POST' && !existing && !(method === 'PATCH' && collection === 'namespaces')) {
      return [404, { reason: 'NotFound' }]
    }

    const expectedVersion = submitted.metadata?.resourceVersion
    if (
      method === 'PUT' &&
      expectedVersion !== undefined &&
      expectedVersion !== existing?.metadata.resourceVersion
    ) {
      return [409, { reason: 'Conflict' }]
    }

    const resourceVersion = String(++this.revision)
    if (method === 'DELETE') {
      this.#objects.delete(key)
      if (existing) {
        this.#notifyWatchers(collection, 'DELETED', {
          ...existing,
          metadata: { ...existing.metadata, resourceVersion },
        })
      }

      return [200, { status: 'Success' }]
    }

    const generation = (existing?.metadata.generation ?? 0) + 1
    const metadata = { ...existing?.metadata, ...submitted.metadata, resourceVersion, generation }
    const status = { observedGeneration: generation, conditions: [{ type: 'PodScheduled' }] }

    const object = {
      ...existing,
      ...submitted,
      metadata: metadata as StoredObject['metadata'],
      ...(collection === 'configmaps' ? {} : { status }),
    }

    this.#objects.set(key, object)
    this.#notifyWatchers(collection, existing ? 'MODIFIED' : 'ADDED', object)
    return [method === 'POST' ? 201 : 200, object]
  }

  #notifyWatchers(collection: string, type: string, object: StoredObject): void {
    if (collection !== 'configmaps') return

    this.#log.push({ type, object })
    for (const watcher of this.#watchers) {
      if (watcher.set === object.metadata.labels?.['quorate.dev/set']) {
        watcher.write(`${JSON.stringify({ type, object })}\n`)
      }
    }
  }

  #watch(request: Http2ServerRequest, response: Http2ServerResponse, url: URL): void {
    const set = url.searchParams.get('labelSelector')?.split('=')[1] ?? ''
    const fromRevision = Number(url.searchParams.get('resourceVersion'))
    response.writeHead(200, { 'content-type': 'application/json' })

    const watcher = { set, write: (line: string) => void response.write(line) }
    for (const event of this.#log) {
      if (
        Number(event.object.metadata.resourceVersion) > fromRevision &&
        event.object.metadata.labels?.['quorate.dev/set'] === set
      ) {
        watcher.write(`${JSON.stringify(event)}\n`)
      }
    }

    this.#watchers.add(watcher)
    const removeWatcher = (): boolean => this.#watchers.delete(watcher)
    request.on('close', removeWatcher)
    response.on('close', removeWatcher)
    request.stream?.on('close', removeWatcher)
  }
}
