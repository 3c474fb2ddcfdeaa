/**
 * Records of a run as plain JSON: times in milliseconds on one monotonic clock (with fractions),
 * revisions of etcd (a Kubernetes resourceVersion is the same number). Independent of faults, so a
 * history can be checked at any later time.
 */

/**
 * `create` succeeds only if the key is absent. `update` is a compare-and-swap if `expectedRevision`
 * or `expectedValue` is set, otherwise an unconditional write. `list` reads every key that starts
 * with `key`.
 */
export type OperationKind = 'create' | 'read' | 'update' | 'delete' | 'list'

/**
 * `ok`: a response confirmed it. `failed`: certainly without effect (connection rejected, 409, 403,
 * 422, 429). `unknown`: the request may still take effect at any later time (timeout, reset, 5xx).
 * Do not record an unknown outcome as `failed`: this would make every verdict worthless.
 */
export type Outcome = 'ok' | 'failed' | 'unknown'

/** One version of one key. */
export interface Item {
  value: string
  /** Revision at which the key was last changed. */
  revision: number
}

export interface Operation {
  /** Unique within the history. */
  id: string
  /**
   * A client performs one operation after another. Concurrent operations need different clients.
   */
  client: string
  kind: OperationKind
  key: string
  /**
   * The value that a create or update writes. Unique per key, so that every observed value
   * identifies its write.
   */
  value?: string
  startMs: number
  /** Time of the response, or when the client gave up. */
  endMs: number
  outcome: Outcome
  /** Revision of the key in the response: of the written or the returned version. */
  revision?: number
  /**
   * Revision of the whole store in the response: a list's metadata.resourceVersion, etcd's
   * header.revision.
   */
  storeRevision?: number
  /** Result of a read; null = the key was absent. */
  observedValue?: string | null
  /** Result of a list. */
  items?: Record<string, Item>
  expectedRevision?: number
  expectedValue?: string
  /**
   * A read that may return old data by design (etcd serializable, resourceVersion=0). Its content
   * is checked, but not its age.
   */
  mayLag?: boolean
  /** Target of the request: `virtual-ip`, `cp-2`. */
  endpoint: string
  /** Reason for a failure: `timeout after connect`, `HTTP 409`. */
  error?: string
}

/**
 * added, modified, deleted: as delivered. The watcher itself records the others: `started` (with
 * the revision of its first list; `key` = its prefix), `bookmark` (everything up to this revision
 * was delivered), `resumed` (reconnected and requested the changes after `revision`), `relisted`
 * (the server had deleted the history, 410 Gone: restarted from `revision`), `ended` (waited until
 * the store had `revision`, so everything up to it must have been delivered).
 */
export type WatchEventType =
  | 'added'
  | 'modified'
  | 'deleted'
  | 'bookmark'
  | 'started'
  | 'resumed'
  | 'relisted'
  | 'ended'

export interface WatchEvent {
  watcher: string
  /** Sequence number, starting at 1, in the order of arrival at this watcher. */
  seq: number
  type: WatchEventType
  key: string
  value?: string
  revision: number
  atMs: number
}

/** All data of one source after the fault was reverted and the load had stopped. */
export interface FinalState {
  /** `apiserver cp-1`, `etcd cp-2`. */
  source: string
  revision: number
  /**
   * Every source uses the same key names. Sources with unreadable values (etcd's encoding of
   * Kubernetes objects) omit them.
   */
  items: Record<string, { value?: string; revision: number }>
}

/** The HashKV of one member at one revision. */
export interface MemberHash {
  member: string
  revision: number
  hash: string
  /** The cluster has no other member, so there is nothing to compare. */
  isOnlyMember?: true
}

export interface History {
  operations: Operation[]
  watches: WatchEvent[]
  finals: FinalState[]
  hashes: MemberHash[]
}

export const propertyIds = [
  'acknowledged-writes-present',
  'refused-writes-absent',
  'writes-applied-once',
  'compare-and-swap-chain',
  'revisions-monotone',
  'one-content-per-revision',
  'reads-fresh',
  'watch-ordered',
  'watch-complete',
  'register-linearizable',
  'hashes-equal',
] as const

export type PropertyId = (typeof propertyIds)[number]

/**
 * A minimal example of a violation: these operations and events cannot all occur with a correct
 * store.
 */
export interface Witness {
  /** Description of the contradiction in one or two sentences, with the ids of the operations. */
  says: string
  operations: Operation[]
  events: WatchEvent[]
}

/**
 * `valid` requires that something was checked. Without records, or after the time limit, the result
 * is `unknown`.
 */
export interface PropertyVerdict {
  property: PropertyId
  title: string
  verdict: 'valid' | 'violated' | 'unknown'
  /** Number of checked facts. */
  checked: number
  violations: number
  /** What was checked, or why there is no result. */
  because: string
  /** The shortest example of a violation that was found. */
  witness?: Witness
}

export interface HistoryCounts {
  operations: number
  ok: number
  failed: number
  unknown: number
  /** Acknowledged creates, updates and deletes. */
  acknowledgedWrites: number
  keys: number
  watchEvents: number
  /** Reconnections that continued without a gap. */
  resumed: number
  /**
   * 410 Gone: the watcher had to start again. The API permits this, so it is counted and is not a
   * violation.
   */
  relisted: number
}

/**
 * `violated` if any property is violated; otherwise `unknown` if any is unknown; otherwise `valid`.
 */
export interface Verdict {
  verdict: 'valid' | 'violated' | 'unknown'
  properties: PropertyVerdict[]
  counts: HistoryCounts
  tookMs: number
}
