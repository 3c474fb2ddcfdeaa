import { type ProblemError, problemError } from '../../../model/problem.js'

/** The address of a user's application, from `--probe URL`. */
export interface Probe {
  /** The normalized URL. It names the application in all results. */
  url: string
  protocol: 'http' | 'https' | 'tcp'
  /** In lower case. */
  host: string
  port: number
  /** Value of the Host header. */
  authority: string
  /** Includes the query string. */
  path: string
}

const protocols: readonly Probe['protocol'][] = ['http', 'https', 'tcp']
const defaultPorts: Partial<Record<Probe['protocol'], number>> = { http: 80, https: 443 }

export const invalidProbe = (url: string, reason: string): ProblemError =>
  problemError('probe-invalid', { probe: url, reason })

const parseProbe = (input: string): Probe => {
  const text = input.trim()
  // The message must not repeat a password.
  if (/^([a-z]+:\/\/)?[^/?#]*@/i.test(text)) {
    throw invalidProbe(
      text.replace(/[^/]*@/, '...@'),
      'it contains a login, which reports and the list of processes would show',
    )
  }

  if (!text.includes('://')) {
    throw invalidProbe(text, 'it begins with neither http://, https:// nor tcp://')
  }
  if (!URL.canParse(text)) throw invalidProbe(text, 'it is not a URL')

  const url = new URL(text)
  url.hash = ''

  const protocol = protocols.find((name) => url.protocol === `${name}:`)
  if (!protocol) {
    throw invalidProbe(
      text,
      `quorate does not speak ${url.protocol.slice(0, -1)}; tcp:// tests whether a port accepts connections`,
    )
  }

  const host = url.hostname.toLowerCase()
  if (host.startsWith('[')) throw invalidProbe(text, 'IPv6 is not supported')
  if (!/^[a-z0-9_]([a-z0-9_.-]*)$/.test(host)) throw invalidProbe(text, 'it names no valid host')

  const port = url.port === '' ? defaultPorts[protocol] : Number(url.port)
  if (!port) throw invalidProbe(text, 'it names no port')

  const path = `${url.pathname}${url.search}`
  if (protocol === 'tcp' && path.length > 1) throw invalidProbe(text, 'tcp:// has no path')

  return {
    url: protocol === 'tcp' ? `tcp://${host}:${port}` : url.href,
    protocol,
    host,
    port,
    authority: url.host,
    path,
  }
}

/** Parses the values of `--probe` and drops duplicates. Throws probe-invalid. */
export const parseProbes = (urls: readonly string[] = []): Probe[] => {
  const probesByUrl = new Map(urls.map(parseProbe).map((probe) => [probe.url, probe]))
  return [...probesByUrl.values()]
}
