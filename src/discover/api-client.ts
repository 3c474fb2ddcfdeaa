import type { Endpoint } from '../client/connection.js'
import { HttpClient } from '../client/http.js'
import { type ListOptions, listObjects } from '../client/kubernetes-list.js'
import type { KubernetesList } from '../client/kubernetes-object.js'

/** An API server with the credentials for it. It is never part of a discovery result. */
export interface ApiTarget extends Endpoint {
  token?: string | undefined
}

/** Client of the API server of any cluster, where the login may be a bearer token. */
export class ApiClient extends HttpClient {
  constructor({ token, ...endpoint }: ApiTarget) {
    super({ ...endpoint, getToken: () => token }, 10_000)
  }

  list<T>(path: string, options: ListOptions): Promise<KubernetesList<T>> {
    return listObjects<T>(this, path, options)
  }
}
