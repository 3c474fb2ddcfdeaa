import { parse } from 'yaml'
import { stripBrackets } from '../base/host.js'
import { discardError } from '../base/trace.js'

export type KubeconfigFields = Record<string, unknown>

const getNamedEntry = (
  list: unknown,
  name: unknown,
  kind: 'cluster' | 'user' | 'context',
): KubeconfigFields => {
  const fields = Array.isArray(list)
    ? list.find((entry) => entry?.name === name)?.[kind]
    : undefined
  if (!fields) throw new Error(`it has no ${kind} "${name ?? ''}"`)
  return fields
}

/**
 * Parses a kubeconfig and returns a context, by default the current one, with its cluster and user.
 * The message of a syntax error does not quote the kubeconfig.
 */
export const parseKubeconfigContext = (
  text: string,
  name?: string,
): Record<'context' | 'cluster' | 'user', KubeconfigFields> => {
  let config: KubeconfigFields
  try {
    config = parse(text, { logLevel: 'error' }) ?? {}
  } catch (cause) {
    throw new Error((cause as Error).message.split('\n')[0], { cause })
  }

  const context = getNamedEntry(config.contexts, name ?? config['current-context'], 'context')
  return {
    context,
    cluster: getNamedEntry(config.clusters, context.cluster, 'cluster'),
    user: getNamedEntry(config.users, context.user, 'user'),
  }
}

/**
 * A PEM field such as `client-key`: its inline text, or the path of its file as the kubeconfig has
 * it.
 */
export const getPemField = (
  fields: KubeconfigFields,
  name: string,
): { text?: string; path?: string } => {
  const inline = fields[`${name}-data`]
  if (typeof inline === 'string' && inline) {
    return { text: Buffer.from(inline, 'base64').toString('utf8') }
  }

  const path = fields[name]
  return typeof path === 'string' && path ? { path } : {}
}

/**
 * The text of a PEM field. If it is in a file, this returns the result of `readFile`, which gets
 * the path as the kubeconfig has it.
 */
export const readPemField = <Text extends string | Promise<string>>(
  fields: KubeconfigFields,
  name: string,
  readFile: (path: string) => Text,
): Text | string | undefined => {
  const { text, path } = getPemField(fields, name)
  return path === undefined ? text : readFile(path)
}

/** The host and port of an http:// or https:// URL, or of HOST:PORT. */
export const parseHostAndPort = (
  server: unknown,
  defaultPort?: number,
): { host: string; port: number } | undefined => {
  const text = typeof server === 'string' ? server : ''
  const url = URL.parse(text.includes('://') ? text : `https://${text}`)
  if (!url?.hostname || !/^https?:$/.test(url.protocol)) return undefined

  const schemePort = url.protocol === 'http:' ? 80 : 443
  // A URL drops the standard port of its scheme.
  const hasExplicitPort = /:\d+(\/|$)/.test(text)
  const fallbackPort = hasExplicitPort ? schemePort : (defaultPort ?? schemePort)
  const port = Number(url.port) || fallbackPort

  return { host: stripBrackets(url.hostname), port }
}

/** The server of the current context. Undefined if the text is not a usable kubeconfig. */
export const findKubeconfigServer = (
  text: string | undefined,
): { host: string; port: number } | undefined => {
  try {
    return text?.includes('clusters')
      ? parseHostAndPort(parseKubeconfigContext(text).cluster.server)
      : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}
