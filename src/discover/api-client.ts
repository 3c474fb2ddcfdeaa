import type { Endpoint } from '../client/connection.js'
import { HttpClient, type HttpRequest, type HttpResponse } from '../client/http.js'
import { type ListOptions, listObjects } from '../client/kubernetes-list.js'
import type { KubernetesList } from '../client/kubernetes-object.js'

/** An API server with the credentials for it. It is never part of a discovery result. */
export interface ApiTarget extends Endpoint {
  token?: string | undefined
}

/** Client of the API server of any cluster, where the login may be a bearer token. */
export class ApiClient extends HttpClient {
  readonly #token: string | undefined

  constructor({ token, ...endpoint }: ApiTarget) {
    super(endpoint, 10_000)
    this.#token = token
  }

  override request(request: HttpRequest): Promise<HttpResponse> {
    if (!this.#token) return super.request(request)

    const headers = { ...request.headers, authorization: `Bearer ${this.#token}` }
    return super.request({ ...request, headers })
  }

  list<T>(path: string, options: ListOptions): Promise<KubernetesList<T>> {
    return listObjects<T>(this, path, options)
  }
}
