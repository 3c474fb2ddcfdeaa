import { type Span, startSpan } from '../base/trace.js'

/**
 * Removes the query, the name of a Secret (that of a bootstrap token contains the token's ID), and
 * what the API server passes on as a proxy. Keys of etcd are in the body, never in the path.
 */
const removeParameters = (path: string): string =>
  path.replace(/[?#].*/s, '').replace(/\/(secrets|proxy)\/.+/s, '/$1/*')

/** Names a request as what the caller waits for. */
export const describeRequest = (endpoint: string, method: string, path: string): string =>
  `${endpoint} to respond to ${method} ${removeParameters(path)}`

/** Starts to trace a request to `endpoint`, which is HOST:PORT. */
export const traceRequest = (endpoint: string, method: string, path: string): Span | undefined =>
  startSpan(() => `request ${endpoint} ${method} ${removeParameters(path)}`)
