import { parse } from 'yaml'
import { discardError } from '../base/trace.js'

export type KubeconfigFields = Record<string, unknown>

const pick = (
  list: unknown,
  name: unknown,
  part: 'cluster' | 'user' | 'context',
): KubeconfigFields => {
  const found = Array.isArray(list) ? list.find((one) => one?.name === name)?.[part] : undefined
  if (!found) throw new Error(`it has no ${part} "${name ?? ''}"`)
  return found
}

/**
 * The entries of a context, by default the current one. Throws an Error whose message quotes
 * nothing of the text.
 */
export const contextIn = (
  text: string,
  name?: string,
): Record<'context' | 'cluster' | 'user', KubeconfigFields> => {
  let config: KubeconfigFields
  try {
    config = parse(text, { logLevel: 'error' }) ?? {}
  } catch (cause) {
    throw new Error((cause as Error).message.split('\n')[0], { cause })
  }

  const context = pick(config.contexts, name ?? config['current-context'], 'context')
  return {
    context,
    cluster: pick(config.clusters, context.cluster, 'cluster'),
    user: pick(config.users, context.user, 'user'),
  }
}

/**
 * A PEM field such as `client-key`: its inline text, or the path of its file as the kubeconfig has
 * it.
 */
export const pemField = (
  fields: KubeconfigFields,
  name: string,
): { text?: string; path?: string } => {
  const [inline, path] = [fields[`${name}-data`], fields[name]]
  if (typeof inline === 'string' && inline) {
    return { text: Buffer.from(inline, 'base64').toString('utf8') }
  }
  return typeof path === 'string' && path ? { path } : {}
}

/** The host and port of an http:// or https:// URL, or of HOST:PORT. */
export const hostAndPort = (
  server: unknown,
  defaultPort?: number,
): { host: string; port: number } | undefined => {
  const text = typeof server === 'string' ? server : ''
  const url = URL.parse(text.includes('://') ? text : `https://${text}`)
  if (!url?.hostname || !/^https?:$/.test(url.protocol)) return undefined

  const standard = url.protocol === 'http:' ? 80 : 443
  // A URL drops the standard port of its scheme.
  const port = Number(url.port) || (/:\d+(\/|$)/.test(text) ? standard : (defaultPort ?? standard))
  return { host: url.hostname.replace(/^\[|\]$/g, ''), port }
}

/** The server of the current context. Undefined if the text is no usable kubeconfig. */
export const serverIn = (text: string | undefined): { host: string; port: number } | undefined => {
  try {
    return text?.includes('clusters') ? hostAndPort(contextIn(text).cluster.server) : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}
