// Turns the user of a kubeconfig into credentials and headers, by the rules of kubectl (client-go,
// tools/clientcmd and transport). In the errors, "it" is the kubeconfig.

import { readFile } from 'node:fs/promises'
import { isMapping } from '../base/merge.js'
import { discardError } from '../base/trace.js'
import { getText, type KubeconfigFields, readPemField } from '../client/kubeconfig.js'
import type { RequestDefaults } from '../client/transport.js'
import { type ExecConfig, runCredentialPlugin } from './credential-plugin.js'

type Headers = NonNullable<RequestDefaults['headers']>

export interface UserCredentials {
  cert?: string | undefined
  key?: string | undefined
  token?: string | undefined
  /** Milliseconds since the epoch. Absent if a new login would give the same credentials. */
  expiresAtMs?: number | undefined
}

/** Another process replaces a token file, so client-go reads it again after this time. */
const tokenFileLifetimeMs = 60_000

const hasPem = (fields: KubeconfigFields, name: string): boolean => {
  const forms = [name, `${name}-data`].filter((form) => getText(fields, form))
  if (forms.length > 1) throw new Error(`it sets both ${forms.join(' and ')}; remove one`)

  return forms.length > 0
}

/** The text of a field such as `client-key`, from the kubeconfig or from its own file. */
export const readPem = async (
  fields: KubeconfigFields,
  name: string,
): Promise<string | undefined> => {
  if (!hasPem(fields, name)) return undefined

  const text = await readPemField(fields, name, (path) => readFile(path, 'utf8'))
  if (!text?.includes('-----BEGIN ')) throw new Error(`its ${name} is not in PEM format`)
  return text
}

const hasPassword = (user: KubeconfigFields): boolean =>
  Boolean(getText(user, 'username') || getText(user, 'password'))

const hasToken = (user: KubeconfigFields): boolean =>
  Boolean(getText(user, 'token') || getText(user, 'tokenFile'))

const hasStoredCredentials = (user: KubeconfigFields): boolean =>
  hasToken(user) || hasPassword(user) || hasPem(user, 'client-certificate')

export const hasCredentials = (user: KubeconfigFields): boolean =>
  hasStoredCredentials(user) || Boolean(user.exec)

/** Throws if the user cannot log in, or if it is not clear as whom. */
export const requireUsableUser = (user: KubeconfigFields): void => {
  if (user['auth-provider']) throw new Error('it logs in with auth-provider; use exec or a token')

  if (hasToken(user) && hasPassword(user)) {
    throw new Error('its user has both a token and a username or password; remove one')
  }
  if (hasPem(user, 'client-certificate') && !hasPem(user, 'client-key')) {
    throw new Error('its user has a client-certificate, but no client-key')
  }
}

export const buildBasicAuthHeader = (user: KubeconfigFields): Headers => {
  const username = getText(user, 'username')
  const login = Buffer.from(`${username}:${getText(user, 'password')}`).toString('base64')

  return username ? { authorization: `Basic ${login}` } : {}
}

const toHeaderValues = (values: unknown, field: string): string[] => {
  const list = values ?? []
  if (!Array.isArray(list) || list.some((value) => typeof value !== 'string')) {
    throw new Error(`its field ${field} is not a list of strings`)
  }
  if (list.some((value) => /\p{Cc}/u.test(value))) {
    throw new Error(`its field ${field} contains a control character`)
  }

  return list.map((value) => Buffer.from(value).toString('latin1'))
}

/** The API server decodes the name of the header, which can contain only some characters. */
const escapeExtraKey = (key: string): string =>
  encodeURIComponent(key).replaceAll('(', '%28').replaceAll(')', '%29').toLowerCase()

/** The headers for `as`, `as-uid`, `as-groups` and `as-user-extra`. */
export const buildImpersonationHeaders = (user: KubeconfigFields): Headers => {
  const extra = user['as-user-extra'] ?? {}
  if (!isMapping(extra)) throw new Error('its field as-user-extra is not a mapping')

  const headers: Headers = {}
  const add = (name: string, values: unknown, field: string): void => {
    const list = toHeaderValues(values, field)
    if (list.length > 0) headers[name] = [headers[name] ?? [], list].flat()
  }

  add('impersonate-uid', [getText(user, 'as-uid')].filter(Boolean), 'as-uid')
  add('impersonate-group', user['as-groups'], 'as-groups')
  for (const [key, values] of Object.entries(extra)) {
    add(`impersonate-extra-${escapeExtraKey(key)}`, values, `as-user-extra.${key}`)
  }

  const name = getText(user, 'as')
  if (!name && Object.keys(headers).length > 0) {
    throw new Error('it sets as-uid, as-groups or as-user-extra without as')
  }

  add('impersonate-user', [name].filter(Boolean), 'as')
  return headers
}

/** The file wins. If it cannot be read, the token in the kubeconfig replaces it. */
const readToken = async (user: KubeconfigFields): Promise<UserCredentials> => {
  const token = getText(user, 'token').trim()
  const path = getText(user, 'tokenFile')
  if (!path) return token ? { token } : {}

  const expiresAtMs = Date.now() + tokenFileLifetimeMs
  try {
    const text = (await readFile(path, 'utf8')).trim()
    if (!text) throw new Error(`its tokenFile ${path} is empty`)

    return { token: text, expiresAtMs }
  } catch (error) {
    if (!token) throw error

    discardError(error)
    return { token, expiresAtMs }
  }
}

/** A credential plugin runs only if the user has no other credentials. It gets `clusterInfo`. */
export const readUserCredentials = async (
  user: KubeconfigFields,
  clusterInfo: KubeconfigFields,
  signal?: AbortSignal,
): Promise<UserCredentials> => {
  if (user.exec && !hasStoredCredentials(user)) {
    const status = await runCredentialPlugin(user.exec as ExecConfig, clusterInfo, signal)
    return {
      cert: status.clientCertificateData,
      key: status.clientKeyData,
      token: status.token,
      expiresAtMs: Date.parse(status.expirationTimestamp ?? '') || undefined,
    }
  }

  const cert = await readPem(user, 'client-certificate')
  return { cert, key: cert && (await readPem(user, 'client-key')), ...(await readToken(user)) }
}
