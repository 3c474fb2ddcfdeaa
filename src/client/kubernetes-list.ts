import { afresh } from '../base/afresh.js'
import { discardError } from '../base/trace.js'
import type { HttpClient } from './http.js'
import type { CallOptions } from './http-message.js'
import { ApiError, parseJsonResponse } from './kubernetes-error.js'
import type { KubernetesList, KubernetesObject } from './kubernetes-object.js'

/**
 * `deadlineMs` is the longest time without data, so a list of any size completes while the server
 * sends.
 */
export interface ListOptions extends CallOptions {
  labelSelector?: string
  fieldSelector?: string
  /** Returns only the first page, with at most this many objects. Absent = all objects. */
  limit?: number
  /** The objects in each page of a complete list. Default: 500, as in kubectl and the informers. */
  pageSize?: number
  /**
   * '0' = any version that the server has cached: fast, but possibly stale. Absent = the newest.
   */
  resourceVersion?: string
  /** The objects contain only `metadata`. */
  metadataOnly?: boolean
  /** Replaces each object when its page arrives, so that a large list is never in memory whole. */
  transform?: (object: KubernetesObject) => unknown
}

/** A list restarts if an etcd compaction (every five minutes by default) expires its version. */
const maxAttempts = 3

const metadataMediaType =
  'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json'

const readPage = async <T>(
  http: HttpClient,
  path: string,
  options: ListOptions,
  continueToken?: string,
): Promise<KubernetesList<T>> => {
  const {
    labelSelector,
    fieldSelector,
    pageSize = 500,
    limit = pageSize,
    resourceVersion,
    metadataOnly,
    transform,
    ...callOptions
  } = options

  const [collection = '', queryString] = path.split('?')
  const query = new URLSearchParams(queryString)
  if (labelSelector) query.set('labelSelector', labelSelector)
  if (fieldSelector) query.set('fieldSelector', fieldSelector)
  query.set('limit', String(limit))

  // The token contains the version of the first page.
  if (continueToken) query.set('continue', continueToken)
  else if (resourceVersion) query.set('resourceVersion', resourceVersion)

  const headers = { accept: metadataOnly ? metadataMediaType : 'application/json' }
  const response = await http.request({
    ...callOptions,
    method: 'GET',
    path: `${collection}?${query}`,
    headers,
    resetDeadlineOnData: true,
  })

  const page = parseJsonResponse<KubernetesList>(response, http.endpoint, `GET ${collection}`)
  // An empty list of metadata has `items: null`.
  const items = page.items ?? []
  return { ...page, items: (transform ? items.map(transform) : items) as T[] }
}

const readPages = async <T>(
  http: HttpClient,
  path: string,
  options: ListOptions,
): Promise<KubernetesList<T>> => {
  let page = await readPage<T>(http, path, options)
  const pages = [page.items]
  while (page.metadata?.continue && options.limit === undefined) {
    page = await readPage<T>(http, path, options, page.metadata.continue)
    pages.push(page.items)
  }

  return { ...page, items: pages.flat() }
}

/**
 * Reads a collection page by page, at one version. Starts again if that version expires in between.
 * Throws the errors of the client.
 */
export const listObjects = async <T>(
  http: HttpClient,
  path: string,
  options: ListOptions,
): Promise<KubernetesList<T>> => {
  const read = (): Promise<KubernetesList<T>> => readPages<T>(http, path, options)

  for (let attempt = 1; ; attempt++) {
    try {
      return await (attempt === 1 ? read() : afresh(read))
    } catch (error) {
      const isExpired = error instanceof ApiError && error.status === 410
      if (!isExpired || attempt === maxAttempts) throw error
      discardError(error)
    }
  }
}
