import { parseEtcdError } from './etcd-error.js'
import { encodeRangeEnd, type KeyValue, parseKeyValue, type RawKeyValue } from './etcd-kv.js'
import { encodeBytes, parseInt64 } from './etcd-value.js'
import type { HttpClient } from './http.js'
import { streamLines } from './lines.js'

export interface EtcdEvent {
  type: 'put' | 'delete'
  kv: KeyValue
  previous?: KeyValue
}

/** Content of one message. It contains all events of a revision, unless etcd split the message. */
export interface EtcdWatchMessage {
  /**
   * Revision of the store when the message was sent. Progress messages have it too, but no events.
   */
  revision: number
  events: EtcdEvent[]
  created: boolean
  /** Set if etcd ended the watch because the history before this revision was compacted. */
  compactRevision?: number
  cancelReason?: string
}

export interface EtcdWatchOptions {
  prefix?: boolean
  rangeEnd?: string
  /** First revision to return. Absent = from now on. */
  startRevision?: number
  /** Include the values before the change. */
  previous?: boolean
  progress?: boolean
  deadlineMs?: number
  /** Throw TransportError (phase body) after this long without data. */
  idleMs?: number
  signal?: AbortSignal
}

interface RawMessage {
  result?: {
    header?: { revision?: string }
    created?: boolean
    canceled?: boolean
    compact_revision?: string
    cancel_reason?: string
    events?: { type?: 'DELETE'; kv?: RawKeyValue; prev_kv?: RawKeyValue }[]
  }
}

/**
 * Streams changes as this member applies them. The first message has `created`; a message with
 * `compactRevision` or `cancelReason` is the last.
 */
export async function* watchKeys(
  http: HttpClient,
  key: string,
  options: EtcdWatchOptions,
): AsyncGenerator<EtcdWatchMessage> {
  const stream = await http.stream({
    method: 'POST',
    path: '/v3/watch',
    ...(options.deadlineMs ? { deadlineMs: options.deadlineMs } : {}),
    ...(options.signal ? { signal: options.signal } : {}),
    body: {
      create_request: {
        key: encodeBytes(key),
        ...encodeRangeEnd(key, options),
        ...(options.startRevision ? { start_revision: options.startRevision } : {}),
        ...(options.previous ? { prev_kv: true } : {}),
        ...(options.progress ? { progress_notify: true } : {}),
      },
    },
  })

  const chunks = stream.chunks(options.idleMs ? { idleMs: options.idleMs } : {})
  for await (const line of streamLines(chunks)) {
    const { result } = JSON.parse(line) as RawMessage
    if (!result) throw parseEtcdError(line, stream.status, http.endpoint, 'watch')

    yield {
      revision: parseInt64(result.header?.revision),
      created: result.created === true,
      events: (result.events ?? []).map((event) => ({
        type: event.type === 'DELETE' ? 'delete' : 'put',
        kv: parseKeyValue(event.kv ?? {}),
        ...(event.prev_kv ? { previous: parseKeyValue(event.prev_kv) } : {}),
      })),
      ...(result.compact_revision ? { compactRevision: parseInt64(result.compact_revision) } : {}),
      ...(result.cancel_reason ? { cancelReason: result.cancel_reason } : {}),
    }

    if (result.canceled) return
  }
}
