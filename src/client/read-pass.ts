// What the clients of one read-only pass remember, so that no read is sent twice.

import { getOrCreate } from '../base/get-or-create.js'
import type { HttpRequest, HttpResponse } from './http-message.js'
import type { SharedRead } from './shared-read.js'

/** The lists of a very large cluster are read again instead of filling the memory. */
const maxRememberedBytes = 128 * 1024 ** 2

/** A GET, a dry run, an access review, or a request that the caller has marked. */
export const isRead = ({ method, path, readOnly }: HttpRequest): boolean => {
  if (readOnly || method === 'GET' || method === 'HEAD') return true

  // The API server ignores the query of a DELETE that has options in its body.
  if (method === 'DELETE') return false

  return /[?&]dryRun=All(&|$)/.test(path) || path.startsWith('/apis/authorization.k8s.io/')
}

/** A request to a pod or Service tests the network, and is repeated only on purpose. */
export const isProbe = ({ path }: HttpRequest): boolean =>
  /^\/api\/v1\/namespaces\/[^/]+\/(pods|services)\/[^/]+\/proxy\b/.test(path)

/** Whether the status reports a passing condition, after which a caller may try again. */
const isTransient = (status: number): boolean =>
  status >= 500 || [401, 408, 409, 410, 429].includes(status)

/** The reads between two calls of `forget`. */
export class Round {
  readonly #reads = new Map<object, Map<string, SharedRead>>()
  #bytes = 0

  /** The reads of one client that are in progress or remembered, by request. */
  getReads(client: object): Map<string, SharedRead> {
    return getOrCreate(this.#reads, client, () => new Map())
  }

  /** Decides whether a response is remembered, and counts its size if so. */
  admit({ status, body }: HttpResponse): boolean {
    if (isTransient(status) || this.#bytes + body.length > maxRememberedBytes) return false

    this.#bytes += body.length
    return true
  }
}

/**
 * Clients that are given the same pass send each read once, over one connection for each endpoint.
 * Failures are not remembered, and `afresh` bypasses the memory. A write through any of the clients
 * calls `forget`.
 */
export class ReadPass {
  round = new Round()

  /** Drops the responses of all clients, and keeps their connections. */
  forget(): void {
    this.round = new Round()
  }
}
