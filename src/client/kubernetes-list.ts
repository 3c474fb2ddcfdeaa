import { afresh } from '../base/afresh.js'
import { inputLimits } from '../base/input-limits.js'
import { discardError } from '../base/trace.js'
import type { HttpClient } from './http.js'
import type { CallOptions } from './http-message.js'
import { ApiError, parseJsonResponse, unusableListReason } from './kubernetes-error.js'
import type { KubernetesList, KubernetesObject } from './kubernetes-object.js'
import { readWhenAdmitted } from './retry-after.js'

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

const toListError = (http: HttpClient, path: string, text: string): ApiError =>
  new ApiError(200, unusableListReason, text, http.endpoint, `GET ${path.split('?')[0]}`)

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
  const response = await readWhenAdmitted(http, {
    ...callOptions,
    method: 'GET',
    path: `${collection}?${query}`,
    headers,
    resetDeadlineOnData: true,
  })

  const page = parseJsonResponse<KubernetesList>(response, http.endpoint, `GET ${collection}`)
  // An empty list of metadata has `items: null`, and an aggregated API may omit the field.
  const isEmpty = page?.items === null || (!page?.items && String(page?.kind).endsWith('List'))
  if (!isEmpty && !Array.isArray(page?.items)) {
    throw toListError(http, collection, 'the response is not a list')
  }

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
  let itemCount = page.items.length

  while (page.metadata?.continue && options.limit === undefined) {
    const { listItems, listPages } = inputLimits
    if (itemCount > listItems || pages.length >= listPages) {
      const text = `the list exceeds the limit of ${listItems} objects or ${listPages} pages`
      throw toListError(http, path, text)
    }

    const token = page.metadata.continue
    page = await readPage<T>(http, path, options, token)
    if (page.metadata?.continue === token) {
      throw toListError(http, path, 'the server sends the same page of the list again')
    }

    pages.push(page.items)
    itemCount += page.items.length
  }

  return { ...page, items: pages.flat() }
}

/** Each part of a response restarts its deadline, so a server that trickles needs another limit. */
const readPagesInTime = async <T>(
  http: HttpClient,
  path: string,
  options: ListOptions,
): Promise<KubernetesList<T>> => {
  const { signal } = options
  signal?.throwIfAborted()

  const controller = new AbortController()
  const onAbort = (): void => controller.abort(signal?.reason)
  signal?.addEventListener('abort', onAbort)

  const timer = setTimeout(() => {
    const text = `the list takes longer than the limit of ${inputLimits.listMs / 60_000} minutes`
    controller.abort(toListError(http, path, text))
  }, inputLimits.listMs)

  try {
    return await readPages<T>(http, path, { ...options, signal: controller.signal })
  } finally {
    clearTimeout(timer)
    signal?.removeEventListener('abort', onAbort)
  }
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
  const read = (): Promise<KubernetesList<T>> => readPagesInTime<T>(http, path, options)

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
