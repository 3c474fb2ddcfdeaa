// Sends one HTTP request for a download, with redirects and proxy support. It replaces `fetch`,
// which ignores HTTPS_PROXY in Node 20.

import type { Socket } from 'node:net'
import type { buildConnector, Dispatcher } from 'undici'
import { connectTcp } from '../base/connect-tcp.js'
import { looksLikeLoopback, stripBrackets } from '../base/host.js'
import { dialThroughProxy, findProxyInEnvironment, toBasicAuth } from '../client/proxy.js'
import type { Dial } from '../client/transport.js'
import { trustedCAs } from './trusted-cas.js'

export interface DownloadResponse {
  status: number
  /** Whether the status is 2xx. */
  ok: boolean
  headers: Headers
  body: AsyncIterable<Buffer>
}

interface RequestOptions {
  method: 'GET' | 'HEAD'
  headers: Record<string, string>
  /** The only limit on time. It also ends the attempts to connect. */
  signal: AbortSignal
}

/** Returns the proxy for a download. As in Go, loopback addresses never use one. */
export const findDownloadProxy = (
  url: URL,
  env: NodeJS.ProcessEnv = process.env,
): URL | undefined =>
  looksLikeLoopback(stripBrackets(url.hostname)) ? undefined : findProxyInEnvironment(url, env)

/** Callers detect a stalled connection sooner. */
const maxConnectMs = 10 * 60_000

const createDispatcher = async (signal: AbortSignal): Promise<Dispatcher> => {
  // Few commands download, and the package takes longer to load than most of them run.
  const { Agent, buildConnector, Client, interceptors, ProxyAgent } = await import('undici')
  const ca = trustedCAs().join('\n')
  const tls = { ca, timeout: maxConnectMs, signal }
  const startTls = buildConnector(tls)

  const connectWith =
    (dial: Dial): buildConnector.connector =>
    (target, done) => {
      const isTls = target.protocol === 'https:'
      const port = Number(target.port) || (isTls ? 443 : 80)

      dial(target.hostname, port, { timeoutMs: maxConnectMs, signal }).then(
        (socket) =>
          isTls
            ? startTls({ ...target, httpSocket: socket as Socket }, done)
            : done(null, socket as Socket),
        (error: Error) => done(error, null),
      )
    }

  // A redirect can lead to a server that needs another proxy, or none.
  const factory = (origin: string | URL): Dispatcher => {
    const url = new URL(origin)
    const proxy = findDownloadProxy(url)
    if (proxy && url.protocol === 'http:') {
      return new ProxyAgent({ uri: proxy.href, proxyTunnel: false, proxyTls: tls })
    }

    const dial = proxy ? dialThroughProxy(proxy, connectTcp, ca) : connectTcp
    return new Client(url, { connect: connectWith(dial) })
  }

  return new Agent({ factory }).compose(interceptors.redirect({ maxRedirections: 5 }))
}

/** Requests an address and follows redirects. Credentials are sent only to the first server. */
export const request = async (
  address: string,
  options: RequestOptions,
): Promise<DownloadResponse> => {
  const url = new URL(address)
  const login = toBasicAuth(url)
  const dispatcher = await createDispatcher(options.signal)

  const response = await dispatcher
    .request({
      ...options,
      origin: url.origin,
      path: url.pathname + url.search,
      headers: { ...(login ? { authorization: login } : {}), ...options.headers },
      reset: true,
    })
    .catch((cause: unknown) => {
      throw new Error('the request failed', { cause })
    })

  const { statusCode: status, headers, body } = response
  const pairs = Object.entries(headers).map(([name, value]) => [name, String(value)])
  return { status, ok: status >= 200 && status < 300, headers: new Headers(pairs), body }
}
