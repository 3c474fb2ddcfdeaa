import { isIP } from 'node:net'
import { stripBrackets } from '../../base/host.js'

export interface Url {
  text: string
  scheme: string
  /** In lower case, without the brackets of IPv6. */
  host: string
  port: string
  path: string
}

/** Unlike `URL`, keeps the host as it is written, such as 10.0.0.01. The scheme is optional. */
export const parseLenientUrl = (text: string): Url | undefined => {
  const match = /^(?:([A-Za-z]+):\/\/)?(?:[^\s/@]*@)?(\[[^\]]*\]|[^\s/:]*)(?::(\d+))?(\/.*)?$/.exec(
    text,
  )
  if (!match) return undefined

  const [, scheme = '', host = '', port = '', path = ''] = match
  return {
    text,
    scheme: scheme.toLowerCase(),
    host: stripBrackets(host).toLowerCase(),
    port,
    path,
  }
}

export const parseUrlList = (list: string | undefined): Url[] =>
  list ? list.split(',').flatMap((entry) => parseLenientUrl(entry.trim()) ?? []) : []

export const isAddress = (host: string): boolean => isIP(host) !== 0

export const isLoopback = (host: string): boolean =>
  host === 'localhost' || host === '::1' || /^127\.[\d.]+$/.test(host)

export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::'

/** Without TLS, and reachable from other machines. */
export const isPlainOnNetwork = ({ scheme, host }: Url): boolean =>
  scheme === 'http' && !isLoopback(host)
