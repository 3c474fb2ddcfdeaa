import { once } from 'node:events'
import * as http from 'node:http'
import * as https from 'node:https'
import type { Duplex } from 'node:stream'
import { fallBackTo } from '../base/trace.js'
import { proxyInEnvironment } from '../client/proxy.js'
import { trustedCAs } from './authorities.js'

export interface Response {
  status: number
  /** Whether the status is 2xx. */
  ok: boolean
  headers: Headers
  body: AsyncIterable<Buffer>
}

interface Request {
  method: 'GET' | 'HEAD'
  headers: Record<string, string>
  signal: AbortSignal
}

/**
 * The proxy for a download; `fetch` uses none in Node 20. As in Go, this computer itself is never
 * reached through a proxy.
 */
export const proxyFor = (url: URL, env: NodeJS.ProcessEnv = process.env): URL | undefined =>
  /^(localhost|127\..*|\[::1\])$/.test(url.hostname) ? undefined : proxyInEnvironment(url, env)

const clientOf = ({ protocol }: URL): typeof http | typeof https =>
  protocol === 'https:' ? https : http

const trustFor = ({ protocol }: URL): https.RequestOptions =>
  protocol === 'https:' ? { ca: trustedCAs() } : {}

const credentials = ({ username, password }: URL): Record<string, string> => {
  const text = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`
  return username === ''
    ? {}
    : { 'proxy-authorization': `Basic ${Buffer.from(text).toString('base64')}` }
}

/** Opens a connection to a server through a proxy (RFC 9110, CONNECT). */
const tunnel = async (
  proxy: URL,
  { hostname, port }: URL,
  signal: AbortSignal,
): Promise<Duplex> => {
  const path = `${hostname}:${port || 443}`
  const headers = { host: path, ...credentials(proxy) }
  const request = clientOf(proxy)
    .request(proxy, { method: 'CONNECT', path, headers, signal, agent: false, ...trustFor(proxy) })
    .end()
  const [response, socket] = (await once(request, 'connect')) as [http.IncomingMessage, Duplex]
  if (response.statusCode === 200) return socket

  socket.destroy()
  throw new Error(`the proxy ${proxy.host} returned status ${response.statusCode}`)
}

const send = async (url: URL, { signal, ...options }: Request): Promise<http.IncomingMessage> => {
  const proxy = proxyFor(url)
  const headers = {
    ...options.headers,
    host: url.host,
    ...(proxy && url.protocol === 'http:' ? credentials(proxy) : {}),
  }

  const all = { ...options, headers, signal, ...trustFor(url) }
  const request =
    proxy === undefined
      ? clientOf(url).request(url, all)
      : url.protocol === 'http:'
        ? clientOf(proxy).request(proxy, { ...all, ...trustFor(proxy), path: url.href })
        : https.request(url, {
            ...all,
            agent: false,
            socket: await tunnel(proxy, url, signal),
          } as object)

  const answered = once(request.end(), 'response')
  // Later errors also end the body, which reports them.
  request.on('error', fallBackTo(undefined))

  const [response] = (await answered) as [http.IncomingMessage]
  return response
}

const mostRedirects = 5

/** Requests an address and follows redirects. Credentials are sent only to the first server. */
export const request = async (address: string, options: Request): Promise<Response> => {
  let url = new URL(address)
  let { headers } = options
  for (let redirects = 0; ; redirects++) {
    const response = await send(url, { ...options, headers }).catch((error: unknown) => {
      throw new Error('the request failed', { cause: error })
    })
    const { statusCode: status = 0 } = response
    const { location } = response.headers
    if (status < 300 || status >= 400 || location === undefined || redirects === mostRedirects) {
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
