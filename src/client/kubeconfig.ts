// Parses kubeconfigs by the rules of kubectl (client-go, tools/clientcmd). In the errors, "it" is the
// kubeconfig.

import { parseAllDocuments } from 'yaml'
import { stripBrackets } from '../base/host.js'
import { isMapping } from '../base/merge.js'
import { discardError } from '../base/trace.js'

export type KubeconfigFields = Record<string, unknown>

/** A context with its entries. */
export interface SelectedContext {
  contextName: string
  clusterName: string
  /** Empty if the context names no user. */
  userName: string
  /** Empty if the context names none. */
  namespace: string
  cluster: KubeconfigFields
  /** Absent if no file has an entry of that name. */
  user: KubeconfigFields | undefined
}

type EntryKind = 'cluster' | 'user' | 'context'
type AdaptFields = (fields: KubeconfigFields) => KubeconfigFields
export type KubeconfigFile = Record<EntryKind, Map<string, KubeconfigFields>> & {
  currentContext: string
}

/** Empty if the field is absent. The error does not quote the value, which can be a secret. */
export const getText = (fields: KubeconfigFields, name: string): string => {
  const value = fields[name] ?? ''
  if (typeof value !== 'string') throw new Error(`its field ${name} is not a string`)

  return value
}

const readEntries = (
  config: KubeconfigFields,
  kind: EntryKind,
  adapt: AdaptFields,
): Map<string, KubeconfigFields> => {
  const list = config[`${kind}s`] ?? []
  if (!Array.isArray(list)) throw new Error(`its field ${kind}s is not a list`)

  const entries = new Map<string, KubeconfigFields>()
  for (const entry of list) {
    const name = String(entry?.name ?? '')
    const fields: unknown = entry?.[kind] ?? {}
    if (!isMapping(fields)) throw new Error(`its ${kind} "${name}" is not a mapping`)
    if (entries.has(name)) throw new Error(`it has the ${kind} "${name}" twice`)

    entries.set(name, adapt(fields))
  }

  return entries
}

/**
 * As in kubectl, only the first document counts, and the last of two equal keys. A line may end with
 * CR alone.
 */
export const parseKubeconfig = (
  text: string,
  adapt: AdaptFields = (fields) => fields,
): KubeconfigFile => {
  const options = { merge: true, uniqueKeys: false, logLevel: 'error' } as const
  const [document] = parseAllDocuments(text.replace(/\r\n?/g, '\n'), options)

  // The message of the parser can quote a secret.
  const [error] = document?.errors ?? []
  if (error) throw new Error(`it is not valid YAML in line ${error.linePos?.[0].line}`)

  const config: unknown = document?.toJS() ?? {}
  if (!isMapping(config) || (config.kind || 'Config') !== 'Config') {
    throw new Error('it is not a kubeconfig')
  }

  return {
    currentContext: String(config['current-context'] ?? ''),
    cluster: readEntries(config, 'cluster', adapt),
    user: readEntries(config, 'user', adapt),
    context: readEntries(config, 'context', adapt),
  }
}

const describeContexts = (files: readonly KubeconfigFile[]): string => {
  const names = new Set(files.flatMap(({ context }) => [...context.keys()]))
  return names.size > 0 ? `; select one with --context: ${[...names].join(', ')}` : ''
}

/**
 * The first file that sets the current context, or that has an entry of a name, wins. Entries are
 * not merged field by field. Throws an Error with the reason.
 */
export const findContext = (
  files: readonly KubeconfigFile[],
  selectedName?: string,
): SelectedContext => {
  const findEntry = (kind: EntryKind, name: string): KubeconfigFields | undefined =>
    files.find((file) => file[kind].has(name))?.[kind].get(name)

  const contextName = selectedName || files.find((file) => file.currentContext)?.currentContext
  if (!contextName) throw new Error(`it has no current context${describeContexts(files)}`)

  const context = findEntry('context', contextName)
  if (!context) throw new Error(`it has no context "${contextName}"${describeContexts(files)}`)

  const clusterName = String(context.cluster ?? '')
  const cluster = findEntry('cluster', clusterName)
  if (!cluster) throw new Error(`it has no cluster "${clusterName}"`)

  const userName = String(context.user ?? '')
  const user = findEntry('user', userName)
  const namespace = String(context.namespace ?? '')

  return { contextName, clusterName, userName, namespace, cluster, user }
}

/** The cluster and the user of the current context. Paths stay as the text has them. */
export const parseKubeconfigContext = (
  text: string,
): Record<'cluster' | 'user', KubeconfigFields> => {
  const { cluster, user, userName } = findContext([parseKubeconfig(text)])
  if (!user) throw new Error(`it has no user "${userName}"`)

  return { cluster, user }
}

/** kubectl reads YAML 1.1, which has more words for true and false. */
export const skipsVerification = (cluster: KubeconfigFields): boolean => {
  const value = String(cluster['insecure-skip-tls-verify'] ?? false)
  if (/^(true|yes|y|on)$/i.test(value)) return true
  if (/^(false|no|n|off)$/i.test(value)) return false

  throw new Error('its field insecure-skip-tls-verify is neither true nor false')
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
