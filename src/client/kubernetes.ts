import type { PeerCertificate } from 'node:tls'
import { discardError, fallBackTo } from '../base/trace.js'
import { HttpClient } from './http.js'
import type { CallOptions, HttpResponse, Timing } from './http-message.js'
import type { ApiResourceList } from './kubernetes-discovery.js'
import { ApiError, parseApiError, parseJsonResponse } from './kubernetes-error.js'
import { type ListOptions, listObjects } from './kubernetes-list.js'
import {
  findKnownResource,
  getApiGroupPath,
  getCollectionPath,
  type KubernetesList,
  type KubernetesObject,
  type Resource,
  type WatchEvent,
} from './kubernetes-object.js'
import { type WatchOptions, watchObjects } from './kubernetes-watch.js'
import type { ReadPass } from './read-pass.js'
import { readWhenAdmitted } from './retry-after.js'
import type { ApiCredentials, Dial, RequestDefaults, TlsIdentity } from './transport.js'

export interface KubernetesTarget extends RequestDefaults {
  host: string
  port: number
  tls: TlsIdentity
  /** Replaces `tls` for a login that has a token, or that is renewed. */
  getCredentials?: () => ApiCredentials
  /**
   * Name that the certificate must contain. Default `kubernetes`, which is in the certificate of
   * every API server that quorate creates, so any address works. Empty = the host.
   */
  serverName?: string
  dial: Dial
  /** Deadline for calls without their own; default 5,000. */
  deadlineMs?: number
  /** Replaces `deadlineMs` for a minute after the server has missed it. Default: the same. */
  slowDeadlineMs?: number
  pass?: ReadPass | undefined
}

const patchTypes = {
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
  json: 'application/json-patch+json',
} as const

export const fieldManager = 'quorate'

/**
 * Client of one API server, with a deadline on every call. Throws ApiError if the server rejects a
 * request (api-request-refused, with status and reason), or TransportError if there is no complete
 * response (with the phase that failed).
 */
export class KubernetesClient {
  readonly #http: HttpClient
  readonly #target: KubernetesTarget
  readonly #discovered = new Map<string, Resource>()
  readonly host: string
  readonly port: number
  readonly endpoint: string

  constructor(target: KubernetesTarget) {
    const { host, port, tls, dial, getCredentials, serverName = 'kubernetes' } = target
    const { basePath = '', headers = {} } = target
    const login = getCredentials
      ? { tls: () => getCredentials().tls, getToken: () => getCredentials().token }
      : { tls }

    const { pass, ...ownTarget } = target
    this.#target = ownTarget
    this.#http = new HttpClient(
      { host, port, dial, serverName, basePath, headers, pass, ...login },
      target.deadlineMs,
      target.slowDeadlineMs,
    )
    this.host = host
    this.port = port
    this.endpoint = this.#http.endpoint
  }

  /**
   * Returns the current certificate of this API server. That takes a new connection, because
   * existing connections and resumed TLS sessions return the certificate from before a renewal. In
   * a pass, its own connection serves if it is new.
   */
  async fetchCertificate(options: CallOptions = {}): Promise<PeerCertificate | undefined> {
    if (this.#http.mayHaveFreshCertificate) {
      const readiness = await this.readyz(options).catch(fallBackTo(undefined))
      if (this.#http.freshCertificate || !readiness) return this.#http.freshCertificate
    }

    const freshClient = new KubernetesClient(this.#target)
    try {
      // Any request makes a TLS handshake.
      await freshClient.readyz(options).catch(fallBackTo(undefined))
      return freshClient.#http.peerCertificate
    } finally {
      freshClient.close()
    }
  }

  /** For a caller that needs its own connections to this server. */
  get target(): KubernetesTarget {
    return this.#target
  }

  close(): void {
    this.#http.close()
  }

  /** Requests any path and returns the response, whatever its status. */
  raw(
    method: string,
    path: string,
    options: CallOptions & {
      body?: unknown
      headers?: Record<string, string>
      repeatable?: boolean
    } = {},
  ): Promise<HttpResponse> {
    return this.#http.request({
      method,
      path,
      ...options,
      headers: { accept: 'application/json', ...options.headers },
    })
  }

  async #requestJson<T>(
    method: string,
    path: string,
    options: CallOptions & { body?: unknown; headers?: Record<string, string> } = {},
  ): Promise<T> {
    const response = await this.raw(method, path, options)
    return parseJsonResponse<T>(response, this.endpoint, `${method} ${path.split('?')[0]}`)
  }

  async get<T = KubernetesObject>(path: string, options?: CallOptions): Promise<T> {
    const headers = { accept: 'application/json' }
    const response = await readWhenAdmitted(this.#http, {
      method: 'GET',
      path,
      headers,
      ...options,
    })

    return parseJsonResponse<T>(response, this.endpoint, `GET ${path.split('?')[0]}`)
  }

  /** Like `get`, but returns undefined if the object does not exist. */
  async find<T = KubernetesObject>(path: string, options?: CallOptions): Promise<T | undefined> {
    try {
      return await this.get<T>(path, options)
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return discardError(error)
      throw error
    }
  }

  list<T = KubernetesObject>(path: string, options: ListOptions = {}): Promise<KubernetesList<T>> {
    return listObjects<T>(this.#http, path, options)
  }

  async create(object: KubernetesObject, options?: CallOptions): Promise<KubernetesObject> {
    const path = await this.#getCollectionPath(object, options)
    return await this.#requestJson('POST', `${path}?fieldManager=${fieldManager}`, {
      ...options,
      body: object,
    })
  }

  patch<T = KubernetesObject>(
    path: string,
    body: unknown,
    options: CallOptions & { type?: keyof typeof patchTypes; manager?: string } = {},
  ): Promise<T> {
    const separator = path.includes('?') ? '&' : '?'
    const manager = options.manager ?? fieldManager

    return this.#requestJson<T>('PATCH', `${path}${separator}fieldManager=${manager}`, {
      ...options,
      body,
      headers: { 'content-type': patchTypes[options.type ?? 'merge'] },
    })
  }

  /**
   * Server-side apply as `manager`, by default `quorate`. Applying the same object again changes
   * nothing. Takes over fields of other managers unless `force` is false.
   */
  async apply(
    object: KubernetesObject,
    options: CallOptions & {
      manager?: string
      force?: boolean
      dryRun?: boolean
      ifVersion?: string | undefined
    } = {},
  ): Promise<KubernetesObject> {
    const path = await this.getObjectPath(object, options)
    const { managedFields: _, resourceVersion: __, ...metadata } = object.metadata
    const manager = options.manager ?? fieldManager
    const dryRun = options.dryRun ? '&dryRun=All' : ''
    const query = `fieldManager=${manager}&force=${options.force !== false}${dryRun}`

    return await this.#requestJson('PATCH', `${path}?${query}`, {
      ...options,
      // JSON is valid YAML, and this media type selects server-side apply.
      body: JSON.stringify({
        ...object,
        metadata: { ...metadata, resourceVersion: options.ifVersion },
      }),
      headers: { 'content-type': 'application/apply-patch+yaml' },
    })
  }

  /** Returns false if there was nothing to delete. */
  async delete(
    path: string,
    options: CallOptions & {
      graceMs?: number
      propagation?: 'Foreground' | 'Background' | 'Orphan'
      /** The server answers with a conflict if the object has another resourceVersion. */
      ifVersion?: string | undefined
    } = {},
  ): Promise<boolean> {
    const response = await this.raw('DELETE', path, {
      ...options,
      body: {
        kind: 'DeleteOptions',
        apiVersion: 'v1',
        propagationPolicy: options.propagation ?? 'Background',
        ...(options.ifVersion ? { preconditions: { resourceVersion: options.ifVersion } } : {}),
        ...(options.graceMs === undefined
          ? {}
          : { gracePeriodSeconds: Math.ceil(options.graceMs / 1000) }),
      },
    })

    if (response.status === 404) return false
    if (response.status > 299) {
      throw parseApiError(
        response.status,
        response.body.toString('utf8'),
        this.endpoint,
        `DELETE ${path}`,
      )
    }

    return true
  }

  watch<T = KubernetesObject>(
    path: string,
    options: WatchOptions = {},
  ): AsyncGenerator<WatchEvent<T>> {
    return watchObjects<T>(this.#http, path, options)
  }

  /**
   * Readiness of this server. `failed` lists the failed checks. With `fresh`, the connection is not
   * reused, so each call tests a new connection. Throws TransportError if the server does not
   * respond.
   */
  async readyz(
    options: CallOptions & { verbose?: boolean; fresh?: boolean } = {},
  ): Promise<{ ready: boolean; failed: string[] } & Timing> {
    const { verbose = false, fresh = false, ...callOptions } = options
    const response = await this.raw('GET', verbose ? '/readyz?verbose' : '/readyz', {
      ...callOptions,
      ...(fresh ? { headers: { connection: 'close' } } : {}),
    })
    const timing = { ms: response.ms, busyMs: response.busyMs }
    if (response.status === 200) return { ready: true, failed: [], ...timing }

    const text = response.body.toString('utf8')
    // A failed /readyz always lists its checks: "[-]etcd failed: reason withheld".
    const failedChecks = [...text.matchAll(/^\[-\](\S+)/gm)].map((match) => match[1] ?? '')
    return {
      ready: false,
      failed: failedChecks.length > 0 ? failedChecks : [`HTTP ${response.status}`],
      ...timing,
    }
  }

  async version(options?: CallOptions): Promise<string> {
    return (await this.get<{ gitVersion: string }>('/version', options)).gitVersion
  }

  /** Sends a request to a pod through the API server. */
  proxyPod(
    pod: { namespace: string; name: string; port: number },
    path: string,
    options: CallOptions = {},
  ): Promise<HttpResponse> {
    return this.raw(
      'GET',
      `/api/v1/namespaces/${pod.namespace}/pods/${pod.name}:${pod.port}/proxy${path}`,
      {
        ...options,
        headers: { accept: '*/*' },
      },
    )
  }

  proxyService(
    service: { namespace: string; name: string; port: number },
    path: string,
    options: CallOptions = {},
  ): Promise<HttpResponse> {
    return this.raw(
      'GET',
      `/api/v1/namespaces/${service.namespace}/services/${service.name}:${service.port}/proxy${path}`,
      {
        ...options,
        headers: { accept: '*/*' },
      },
    )
  }

  /** Path of one object, derived from its kind. */
  async getObjectPath(object: KubernetesObject, options?: CallOptions): Promise<string> {
    return `${await this.#getCollectionPath(object, options)}/${encodeURIComponent(object.metadata.name)}`
  }

  async #getCollectionPath(object: KubernetesObject, options?: CallOptions): Promise<string> {
    const resource =
      findKnownResource(object.apiVersion, object.kind) ?? (await this.#discover(object, options))
    return getCollectionPath(object.apiVersion, resource, object.metadata.namespace)
  }

  async #discover(
    { apiVersion, kind }: KubernetesObject,
    options?: CallOptions,
  ): Promise<Resource> {
    const id = `${apiVersion}/${kind}`
    const cachedResource = this.#discovered.get(id)
    if (cachedResource) return cachedResource

    const response = await this.get<ApiResourceList>(getApiGroupPath(apiVersion), options)
    const match = response.resources.find(
      (candidate) => candidate.kind === kind && !candidate.name.includes('/'),
    )
    if (!match) {
      throw new ApiError(
        404,
        'NotFound',
        `the server has no kind ${kind} in ${apiVersion}`,
        this.endpoint,
        `discover ${id}`,
      )
    }

    const resource = { plural: match.name, namespaced: match.namespaced }
    this.#discovered.set(id, resource)
    return resource
  }
}

export {
  ApiError,
  type KubernetesList,
  type KubernetesObject,
  type ListOptions,
  type WatchEvent,
  type WatchOptions,
}
