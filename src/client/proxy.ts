// Support for outbound HTTP proxies: HTTPS_PROXY, HTTP_PROXY, NO_PROXY and CONNECT tunnels.

import { once } from 'node:events'
import { request } from 'node:http'
import { BlockList, isIP } from 'node:net'
import { describeError, describeTimeout } from '../base/describe-error.js'
import { stripBrackets } from '../base/host.js'
import { type CallState, EndpointAgent } from './connection.js'
import type { Dial } from './transport.js'

/**
 * Whether an entry of NO_PROXY matches a URL. An entry is `*`, a name with its subdomains, an
 * address or a subnet, optionally with a port.
 */
const matchesNoProxyEntry = (entry: string, { protocol, hostname, port }: URL): boolean => {
  const host = stripBrackets(hostname)
  const [, subnet = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? []
  const family = isIP(host) === 4 ? 'ipv4' : 'ipv6'
  const maxBits = family === 'ipv4' ? 32 : 128
  if (isIP(host) && isIP(subnet) === isIP(host) && Number(bits) <= maxBits) {
    const list = new BlockList()
    list.addSubnet(subnet, Number(bits), family)
    return list.check(host, family)
  }

  const effectivePort = port || (protocol === 'https:' ? 443 : 80)
  const entryWithoutPort = entry.replace(new RegExp(`:${effectivePort}$`), '')
  const name = stripBrackets(entryWithoutPort.replace(/^\*?\./, ''))

  return entry === '*' || host === name || host.endsWith(`.${name}`)
}

/**
 * The proxy that HTTPS_PROXY or HTTP_PROXY names for an address, unless NO_PROXY covers it. As in
 * curl, the lower-case variables win.
 */
export const findProxyInEnvironment = (url: URL, env: NodeJS.ProcessEnv): URL | undefined => {
  const variable = url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY'
  const proxy = env[variable.toLowerCase()] || env[variable]
  const exceptions = (env.no_proxy || env.NO_PROXY || '').toLowerCase().split(/[\s,]+/)
  if (!proxy || exceptions.some((entry) => entry !== '' && matchesNoProxyEntry(entry, url))) {
    return undefined
  }

  const address = proxy.includes('://') ? proxy : `http://${proxy}`
  // The value can contain a password, so it is not shown.
  if (!/^https?:/i.test(address) || !URL.canParse(address)) {
    throw new Error(`${variable} is not an http:// or https:// address`)
  }

  return new URL(address)
}

/**
 * The proxy for `dialThroughProxy`. Proxies commonly allow CONNECT only for TLS, so an http://
 * address has none.
 */
export const findConnectProxy = (url: URL, env: NodeJS.ProcessEnv): URL | undefined =>
  url.protocol === 'https:' ? findProxyInEnvironment(url, env) : undefined

/** The login of a URL as the value of a header. Undefined if it has no user name. */
export const toBasicAuth = ({ username, password }: URL): string | undefined => {
  const credentials = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64')
  return username === '' ? undefined : `Basic ${credentials}`
}

export const buildProxyAuthHeader = (proxy: URL): Record<string, string> => {
  const login = toBasicAuth(proxy)
  return login ? { 'proxy-authorization': login } : {}
}

/**
 * Connects through a proxy with CONNECT (RFC 9110, section 9.3.6). `caBundle` verifies the
 * certificate of an https:// proxy.
 */
export const dialThroughProxy =
  (proxy: URL, dial: Dial, caBundle: string): Dial =>
  async (host, port, { timeoutMs, signal = new AbortController().signal }) => {
    const isTls = proxy.protocol === 'https:'
    const proxyAddress = {
      host: stripBrackets(proxy.hostname),
      port: Number(proxy.port) || (isTls ? 443 : 80),
    }
    const tls = isTls
      ? {
          tls: { ca: caBundle },
          ...(isIP(proxyAddress.host) ? {} : { serverName: proxyAddress.host }),
        }
      : {}

    const target = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
    const call: CallState = { phase: 'dial', connectMs: timeoutMs, signal }
    const agent = new EndpointAgent({ ...proxyAddress, dial, ...tls })

    const connectRequest = request({
      ...proxyAddress,
      method: 'CONNECT',
      path: target,
      headers: { host: target, ...buildProxyAuthHeader(proxy) },
      agent,
      call,
      signal,
    } as object)

    const timer = setTimeout(
      () => connectRequest.destroy(new Error(describeTimeout(timeoutMs))),
      timeoutMs,
    )
    connectRequest.on('close', () => clearTimeout(timer))

    const fail = (reason: string): never => {
      throw new Error(`the proxy ${proxy.host}: ${reason}`)
    }

    const [response, socket] = await once(connectRequest.end(), 'connect').catch((error: unknown) =>
      fail(describeError(error)),
    )
    if (response.statusCode === 200) return socket

    socket.destroy()
    return fail(`${response.statusCode} ${response.statusMessage}`)
  }
