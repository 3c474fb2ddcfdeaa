import type { IncomingHttpHeaders } from 'node:http'

export interface CallOptions {
  /** Deadline for the whole call, from dial to the last byte. Default: that of the client. */
  deadlineMs?: number
  /**
   * Deadline for dial and TLS together. Default 3/4 of the whole deadline, so the phase that failed
   * is always known.
   */
  connectMs?: number
  signal?: AbortSignal
}

export interface HttpRequest extends CallOptions {
  method: string
  /** Path with query. */
  path: string
  headers?: Record<string, string>
  /** Strings and bytes are sent unchanged, other values as JSON. */
  body?: unknown
  /**
   * The request can be sent again if a reused connection turns out to be closed. Default: true for
   * GET and HEAD.
   */
  repeatable?: boolean
  /** The request changes nothing, although neither its method nor its path says so. */
  readOnly?: boolean
  /** The deadline starts again whenever a part of the response arrives. */
  resetDeadlineOnData?: boolean
}

export interface Timing {
  /** From the start to the last byte. Over HTTP/2, it starts when the connection is open. */
  ms: number
  /** The part of `ms` in which this process was computing, and could not notice a response. */
  busyMs: number
}

export interface HttpResponse extends Timing {
  status: number
  headers: IncomingHttpHeaders
  body: Buffer
}
