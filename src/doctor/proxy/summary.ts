// A common description of haproxy and nginx as API load balancers, so that other code need not know
// either syntax.

import type { Position } from '../finding.js'

/**
 * `address` is `*` for all addresses of the host. Either field is undefined if a variable hides
 * it.
 */
export interface ProxyListener {
  address: string | undefined
  port: number | undefined
  /** haproxy's `transparent`: it can listen on an address that the host does not have. */
  transparent: boolean
  /** The remaining arguments of its line, each preceded by a space. */
  options?: string
  at: Position
}

export interface ProxiedServer {
  /** haproxy's name of the server; with nginx, its address and port. */
  name: string
  address: string
  port: number | undefined
  backup: boolean
  /** The arguments of its line that can be copied to another server, each preceded by a space. */
  options?: string
  at: Position
}

/**
 * haproxy's active check. `path` is set for the kind `http`. `timeoutMs` is the limit of one check
 * of a server that does not respond.
 */
export interface ProxyCheck {
  /** A TCP connect, a TLS hello, a full TLS handshake, an HTTP request, or anything else. */
  kind: 'connect' | 'hello' | 'handshake' | 'http' | 'custom'
  path?: string
  intervalMs: number
  fastIntervalMs: number
  downIntervalMs: number
  timeoutMs: number
  fall: number
  rise: number
}

/**
 * What one haproxy or nginx does for the Kubernetes API. Timeouts are Infinity if there is none,
 * and NaN if a variable hides them.
 */
export interface ApiProxy {
  program: 'haproxy' | 'nginx'
  /** Name of the backend or upstream. */
  backend: string
  at: Position
  /** Empty in a fragment that has only the backend. */
  listeners: ProxyListener[]
  servers: ProxiedServer[]
  /** False if a template or DNS can add servers. */
  listsAllServers: boolean
  /** Undefined if the proxy does not check its servers. */
  check: ProxyCheck | undefined
  connectMs: number
  idleMs: number
  retries: number
  /** Whether a failed connection attempt is repeated with another server. */
  redispatch: boolean
  /** Whether the sessions of a server that is down are closed. */
  closesSessions: boolean
  /** Path of haproxy's first `stats socket` in the file system. */
  statsSocket?: string
  /** A URL that the proxy serves itself (`monitor-uri`), whatever the state of the API servers. */
  monitor?: { address: string; port: number; path: string } | undefined
}

export const hasSeveralServers = ({ summary }: { summary: ApiProxy }): boolean =>
  summary.servers.length > 1 || !summary.listsAllServers

/** Builds the `options` field of a listener or server. */
export const toOptionsField = (args: readonly string[]): { options?: string } =>
  args.length > 0 ? { options: ` ${args.join(' ')}` } : {}
