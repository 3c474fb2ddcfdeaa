// The CONNECT request that opens a tunnel through an HTTP proxy (RFC 9110, section 9.3.6). Callers
// connect to the proxy, limit the time and word the errors.

import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http'
import type { Duplex } from 'node:stream'

export type TunnelResponse = { socket: Duplex } | { refusal: IncomingMessage }

/** Empty if the URL of the proxy has no user name. */
export const buildProxyAuthHeader = ({ username, password }: URL): Record<string, string> => {
  const credentials = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64')
  return username === '' ? {} : { 'proxy-authorization': `Basic ${credentials}` }
}

/** `target` is HOST:PORT, with an IPv6 address in brackets. */
export const buildTunnelOptions = (proxy: URL, target: string): RequestOptions => ({
  method: 'CONNECT',
  path: target,
  headers: { host: target, ...buildProxyAuthHeader(proxy) },
})

/** Sends a request with `buildTunnelOptions`. Throws its error if the proxy does not respond. */
export const requestTunnel = (request: ClientRequest): Promise<TunnelResponse> =>
  new Promise((resolve, reject) => {
    request.on('error', reject)
    request.on('connect', (response, socket) => {
      if (response.statusCode === 200) return resolve({ socket })

      socket.destroy()
      resolve({ refusal: response })
    })

    request.end()
  })
