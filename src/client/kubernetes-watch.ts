import type { HttpClient } from './http.js'
import { ApiError, parseApiError } from './kubernetes-error.js'
import type { KubernetesObject, Status, WatchEvent } from './kubernetes-object.js'
import { streamLines } from './lines.js'

export interface WatchOptions {
  /** Start after this version. Absent = now, and the existing objects come first. */
  resourceVersion?: string
  labelSelector?: string
  fieldSelector?: string
  /** The server ends the watch after this long; default: the server's own 30 to 60 minutes. */
  timeoutMs?: number
  /** Deadline of connecting and of the headers; default 5,000. */
  deadlineMs?: number
  /**
   * Throw if nothing arrives for this long. Bookmarks arrive about every minute. Absent = no limit.
   */
  idleMs?: number
  signal?: AbortSignal
}

/**
 * Streams the changes of a collection. Ends when the server ends the watch. Throws ApiError with
 * status 410 and reason Expired if the version is too old (then list again), and TransportError if
 * the connection breaks.
 */
export async function* watchObjects<T = KubernetesObject>(
  http: HttpClient,
  path: string,
  options: WatchOptions,
): AsyncGenerator<WatchEvent<T>> {
  const query = new URLSearchParams({ watch: '1', allowWatchBookmarks: 'true' })
  if (options.resourceVersion) query.set('resourceVersion', options.resourceVersion)
  if (options.labelSelector) query.set('labelSelector', options.labelSelector)
  if (options.fieldSelector) query.set('fieldSelector', options.fieldSelector)
  if (options.timeoutMs) {
    query.set('timeoutSeconds', String(Math.max(1, Math.round(options.timeoutMs / 1000))))
  }

  const stream = await http.stream({
    method: 'GET',
    path: `${path}?${query}`,
    headers: { accept: 'application/json' },
    ...(options.deadlineMs ? { deadlineMs: options.deadlineMs } : {}),
    ...(options.signal ? { signal: options.signal } : {}),
  })

  const lines = streamLines(stream.chunks(options.idleMs ? { idleMs: options.idleMs } : {}))
  if (stream.status !== 200) {
    let text = ''
    for await (const line of lines) text += line
    throw parseApiError(stream.status, text, http.endpoint, `watch ${path}`)
  }

  for await (const line of lines) {
    const event = JSON.parse(line) as { type: string; object: T & Status }
    if (event.type === 'ERROR') {
      const { code = 500, reason = 'Unknown', message = '' } = event.object
      throw new ApiError(code, reason, message, http.endpoint, `watch ${path}`)
    }

    yield event as WatchEvent<T>
  }
}
