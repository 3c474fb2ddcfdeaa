import { request } from 'node:http'
import { BlockList, isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { describeError } from '../base/reason.js'
import { type CallState, EndpointAgent } from './connection.js'
import type { Dial } from './transport.js'

const bare = (host: string): string => host.replace(/^\[|\]$/g, '')

/**
 * An entry of NO_PROXY: `*`, a name with its subdomains, an address or a subnet, optionally with a
 * port.
 */
const covers = (entry: string, { protocol, hostname, port }: URL): boolean => {
  const host = bare(hostname)
  const [, subnet = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? []
  const family = isIP(host) === 4 ? 'ipv4' : 'ipv6'
  if (isIP(host) && isIP(subnet) === isIP(host) && Number(bits) <= (family === 'ipv4' ? 32 : 128)) {
    const list = new BlockList()
    list.addSubnet(subnet, Number(bits), family)
    return list.check(host, family)
  }

  const name = bare(
    entry
      .replace(new RegExp(`:${port || (protocol === 'https:' ? 443 : 80)}$`), '')
      .replace(/^\*?\./, ''),
  )

  return entry === '*' || host === name || host.endsWith(`.${name}`)
}

/**
 * The proxy that HTTPS_PROXY or HTTP_PROXY names for an address, unless NO_PROXY covers it. As in
 * curl, the lower-case variables win.
 */
export const proxyInEnvironment = (url: URL, env: NodeJS.ProcessEnv): URL | undefined => {
  const variable = url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY'
  const proxy = env[variable.toLowerCase()] || env[variable]
  const exceptions = (env.no_proxy || env.NO_PROXY || '').toLowerCase().split(/[\s,]+/)
  if (!proxy || exceptions.some((entry) => entry !== '' && covers(entry, url))) return undefined

  const address = proxy.includes('://') ? proxy : `http://${proxy}`
  // The value can contain a password, so it is not shown.
  if (!/^https?:/i.test(address) || !URL.canParse(address)) {
    throw new Error(`${variable} is no http:// or https:// address`)
  }

  return new URL(address)
}

/**
 * The proxy for `dialThrough`. Proxies commonly allow CONNECT only for TLS, so an http:// address
 * has none.
 */
export const proxyFor = (url: URL, env: NodeJS.ProcessEnv): URL | undefined =>
  url.protocol === 'https:' ? proxyInEnvironment(url, env) : undefined

/**
 * Connects through a proxy with CONNECT (RFC 9110, section 9.3.6). `authorities` may sign the
 * certificate of an https:// proxy.
 */
export const dialThrough =
  (proxy: URL, dial: Dial, cas: string): Dial =>
  (host, port, { timeoutMs, signal = new AbortController().signal }) =>
    new Promise<Duplex>((resolve, reject) => {
      const isTls = proxy.protocol === 'https:'
      const own = { host: bare(proxy.hostname), port: Number(proxy.port) || (isTls ? 443 : 80) }
      const tls = isTls
        ? { tls: { ca: cas }, ...(isIP(own.host) ? {} : { serverName: own.host }) }
        : {}
      const target = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
      const login = Buffer.from(decodeURIComponent(`${proxy.username}:${proxy.password}`)).toString(
        'base64',
      )

      const headers = {
        host: target,
        ...(proxy.username ? { 'proxy-authorization': `Basic ${login}` } : {}),
      }
      const call: CallState = { phase: 'dial', connectMs: timeoutMs, signal }
      const agent = new EndpointAgent({ ...own, dial, ...tls })

      const asked = request({
        ...own,
        method: 'CONNECT',
        path: target,
        headers,
        agent,
        call,
        signal,
      } as object)

      const timer = setTimeout(
        () => asked.destroy(new Error(`no answer within ${timeoutMs} ms`)),
        timeoutMs,
      )
      const fail = (reason: string): void => reject(new Error(`the proxy ${proxy.host}: ${reason}`))
      asked
        .on('close', () => clearTimeout(timer))
        .on('error', (error) => fail(describeError(error)))

      asked.on('connect', ({ statusCode, statusMessage }, socket) => {
        if (statusCode === 200) return resolve(socket)
        socket.destroy()
        fail(`${statusCode} ${statusMessage}`)
      })

      asked.end()
    })
