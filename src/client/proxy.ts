import { request } from 'node:http'
import { BlockList, isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { reasonOf } from '../base/reason.js'
import { type CallState, EndpointAgent } from './connection.js'
import type { Dial } from './transport.js'

const bare = (host: string): string => host.replace(/^\[|\]$/g, '')

/** An entry of NO_PROXY: `*`, a name with its subdomains, an address or a subnet, optionally with a port. */
const covers = (entry: string, { hostname, port }: URL): boolean => {
  const host = bare(hostname)
  const [, subnet = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? []
  if (isIP(subnet) === 4 && isIP(host) === 4) {
    const list = new BlockList()
    list.addSubnet(subnet, Number(bits))
    return list.check(host)
  }
  const name = bare(entry.replace(new RegExp(`:${port || 443}$`), '').replace(/^\*?\./, ''))
  return entry === '*' || host === name || host.endsWith(`.${name}`)
}

/** The proxy for an https:// address, from HTTPS_PROXY and NO_PROXY as curl reads them. */
export const proxyFor = (url: URL, env: NodeJS.ProcessEnv): URL | undefined => {
  const proxy = env.https_proxy || env.HTTPS_PROXY
  const exceptions = (env.no_proxy || env.NO_PROXY || '').toLowerCase().split(/[\s,]+/)
  if (!proxy || url.protocol !== 'https:' || exceptions.some((entry) => entry !== '' && covers(entry, url))) return undefined
  const address = proxy.includes('://') ? proxy : `http://${proxy}`
  // The value can contain a password, so it is not shown.
  if (!/^https?:/.test(address) || !URL.canParse(address)) throw new Error('HTTPS_PROXY is no http:// or https:// address')
  return new URL(address)
}

/** Connects through a proxy with CONNECT (RFC 9110, section 9.3.6). `authorities` may sign the certificate of an https:// proxy. */
export const dialThrough =
  (proxy: URL, dial: Dial, authorities: string): Dial =>
  (host, port, { timeoutMs, signal = new AbortController().signal }) =>
    new Promise<Duplex>((resolve, reject) => {
      const isTls = proxy.protocol === 'https:'
      const own = { host: bare(proxy.hostname), port: Number(proxy.port) || (isTls ? 443 : 80) }
      const tls = isTls ? { tls: { ca: authorities }, ...(isIP(own.host) ? {} : { serverName: own.host }) } : {}
      const target = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
      const login = Buffer.from(decodeURIComponent(`${proxy.username}:${proxy.password}`)).toString('base64')
      const headers = { host: target, ...(proxy.username ? { 'proxy-authorization': `Basic ${login}` } : {}) }
      const call: CallState = { phase: 'dial', connectMs: timeoutMs, signal }
      const agent = new EndpointAgent({ ...own, dial, ...tls })
      const asked = request({ ...own, method: 'CONNECT', path: target, headers, agent, call, signal } as object)
      const timer = setTimeout(() => asked.destroy(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs)
      const fail = (reason: string): void => reject(new Error(`the proxy ${proxy.host}: ${reason}`))
      asked.on('close', () => clearTimeout(timer)).on('error', (error) => fail(reasonOf(error)))
      asked.on('connect', ({ statusCode, statusMessage }, socket) => {
        if (statusCode === 200) return resolve(socket)
        socket.destroy()
        fail(`${statusCode} ${statusMessage}`)
      })
      asked.end()
    })
