// Sends one HTTP request for a download, with redirects and proxy support. It replaces `fetch`,
// which ignores HTTPS_PROXY in Node 20.

import { once } from 'node:events'
import * as http from 'node:http'
import * as https from 'node:https'
import type { Duplex } from 'node:stream'
import { looksLikeLoopback, stripBrackets } from '../base/host.js'
import { fallBackTo } from '../base/trace.js'
import { findProxyInEnvironment } from '../client/proxy.js'
import { buildProxyAuthHeader, buildTunnelOptions, requestTunnel } from '../client/tunnel.js'
import { getAgentOptions } from './download-agents.js'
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
  signal: AbortSignal
}

/** Returns the proxy for a download. As in Go, loopback addresses never use one. */
export const findDownloadProxy = (
  url: URL,
  env: NodeJS.ProcessEnv = process.env,
): URL | undefined =>
  looksLikeLoopback(stripBrackets(url.hostname)) ? undefined : findProxyInEnvironment(url, env)

const getHttpModule = ({ protocol }: URL): typeof http | typeof https =>
  protocol === 'https:' ? https : http

const getTlsOptions = ({ protocol }: URL): https.RequestOptions =>
  protocol === 'https:' ? { ca: trustedCAs() } : {}

/** Opens a connection to a server through a proxy (RFC 9110, CONNECT). */
const openTunnel = async (
  proxy: URL,
  { hostname, port }: URL,
  signal: AbortSignal,
): Promise<Duplex> => {
  const request = getHttpModule(proxy).request(proxy, {
    ...buildTunnelOptions(proxy, `${hostname}:${port || 443}`),
    signal,
    ...getAgentOptions(proxy, signal),
    ...getTlsOptions(proxy),
  })

  const response = await requestTunnel(request)
  if ('socket' in response) return response.socket

  throw new Error(`the proxy ${proxy.host} returned status ${response.refusal.statusCode}`)
}

const send = async (
  url: URL,
  { signal, ...options }: RequestOptions,
): Promise<http.IncomingMessage> => {
  const proxy = findDownloadProxy(url)
  const headers = {
    ...options.headers,
    host: url.host,
    ...(proxy && url.protocol === 'http:' ? buildProxyAuthHeader(proxy) : {}),
  }

  const requestOptions = { ...options, headers, signal, ...getTlsOptions(url) }
  let request: http.ClientRequest
  if (proxy === undefined) {
    request = getHttpModule(url).request(url, {
      ...requestOptions,
      ...getAgentOptions(url, signal),
    })
  } else if (url.protocol === 'http:') {
    request = getHttpModule(proxy).request(proxy, {
      ...requestOptions,
      ...getTlsOptions(proxy),
      ...getAgentOptions(proxy, signal),
      path: url.href,
    })
  } else {
    const socket = await openTunnel(proxy, url, signal)
    request = https.request(url, { ...requestOptions, agent: false, socket } as object)
  }

  const responseEvent = once(request.end(), 'response')
  // Later errors also end the body, which reports them.
  request.on('error', fallBackTo(undefined))

  const [response] = (await responseEvent) as [http.IncomingMessage]
  return response
}

const maxRedirects = 5

/** Requests an address and follows redirects. Credentials are sent only to the first server. */
export const request = async (
  address: string,
  options: RequestOptions,
): Promise<DownloadResponse> => {
  let url = new URL(address)
  let { headers } = options
  for (let redirects = 0; ; redirects++) {
    const response = await send(url, { ...options, headers }).catch((error: unknown) => {
      throw new Error('the request failed', { cause: error })
    })
    const { statusCode: status = 0 } = response
    const { location } = response.headers
    const isRedirect = status >= 300 && status < 400 && location !== undefined
    if (!isRedirect || redirects === maxRedirects) {
      const pairs = Object.entries(response.headers).map(([name, value]): [string, string] => [
        name,
        String(value),
      ])

      return {
        status,
        ok: status >= 200 && status < 300,
        headers: new Headers(pairs),
        body: response,
      }
    }

    response.destroy()
    const next = new URL(location, url)
    if (next.origin !== url.origin) {
      const { authorization: _, ...rest } = headers
      headers = rest
    }

    url = next
  }
}
