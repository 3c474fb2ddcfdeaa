import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { rootCertificates } from 'node:tls'
import { contextIn, type KubeconfigFields as Fields, pemField } from '../client/kubeconfig.js'
import type { TlsIdentity } from '../client/transport.js'
import { problemError } from '../model/problem.js'

/** Address and credentials of an API server. */
export interface KubernetesAccess {
  host: string
  port: number
  serverName?: string
  tls?: TlsIdentity
  /** Called for each request. */
  bearer?: () => string
  /** Namespace of the context. */
  namespace?: string
}

const read = (path: string): string => {
  try {
    return readFileSync(path, 'utf8')
  } catch (cause) {
    throw problemError(
      'lock-credentials-invalid',
      { path, reason: (cause as Error).message },
      { cause },
    )
  }
}

const chosenIn = (path: string, context: string | undefined): ReturnType<typeof contextIn> => {
  const text = read(path)
  try {
    return contextIn(text, context)
  } catch (cause) {
    throw problemError(
      'lock-credentials-invalid',
      { path, reason: (cause as Error).message },
      { cause },
    )
  }
}

/** PEM text of a field: inline as base64, or from a file relative to the kubeconfig. */
const pemOf = (fields: Fields, name: string, directory: string): string | undefined => {
  const { text, path } = pemField(fields, name)
  return path === undefined ? text : read(resolve(directory, path))
}

/** Host and port of a URL such as https://10.0.0.10:6443. Throws lock-options-invalid. */
export const serverOf = (
  url: string,
  standardPort: number,
): { host: string; port: number; secure: boolean } => {
  try {
    const { protocol, hostname, port } = new URL(url)
    if ((protocol !== 'https:' && protocol !== 'http:') || !hostname) {
      throw new Error('not http or https')
    }

    return {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: Number(port) || standardPort,
      secure: protocol === 'https:',
    }
  } catch (cause) {
    throw problemError(
      'lock-options-invalid',
      { what: `"${url}" is no address such as https://10.0.0.10:${standardPort}` },
      { cause },
    )
  }
}

const bearerOf = (user: Fields, directory: string): (() => string) | undefined => {
  const { token, tokenFile } = user
  if (typeof tokenFile === 'string' && tokenFile) {
    return () => read(resolve(directory, tokenFile)).trim()
  }
  return typeof token === 'string' && token ? () => token : undefined
}

/**
 * Reads a kubeconfig: certificates inline or in files, or a bearer token. Throws
 * lock-credentials-invalid if it cannot be read, needs a program to log in, or disables the
 * verification of the server: then an attacker on the network could grant the lock.
 */
export const readKubeconfig = (path: string, context?: string): KubernetesAccess => {
  const { context: chosen, cluster, user } = chosenIn(path, context)
  if (cluster['insecure-skip-tls-verify']) {
    throw problemError('lock-credentials-invalid', {
      path,
      reason: 'it sets insecure-skip-tls-verify',
    })
  }

  if (user.exec || user['auth-provider']) {
    throw problemError('lock-credentials-invalid', {
      path,
      reason: 'its user logs in through another program',
    })
  }

  const directory = dirname(resolve(path))
  const server = serverOf(String(cluster.server ?? ''), 443)
  const cert = pemOf(user, 'client-certificate', directory)
  const key = pemOf(user, 'client-key', directory)
  const ca = pemOf(cluster, 'certificate-authority', directory) ?? rootCertificates.join('\n')
  const bearer = bearerOf(user, directory)
  const serverName = cluster['tls-server-name']

  return {
    host: server.host,
    port: server.port,
    ...(typeof serverName === 'string' && serverName ? { serverName } : {}),
    ...(server.secure ? { tls: { ca, ...(cert && key ? { cert, key } : {}) } } : {}),
    ...(bearer ? { bearer } : {}),
    ...(typeof chosen.namespace === 'string' ? { namespace: chosen.namespace } : {}),
  }
}

const account = '/var/run/secrets/kubernetes.io/serviceaccount'

/** Access of a pod to its own cluster through its service account. Undefined outside of a pod. */
export const podAccess = (
  env: Readonly<Record<string, string | undefined>>,
): KubernetesAccess | undefined => {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = env
  if (!host) return undefined

  return {
    host,
    port: Number(port ?? 443),
    tls: { ca: read(`${account}/ca.crt`) },
    bearer: () => read(`${account}/token`).trim(),
    namespace: read(`${account}/namespace`).trim(),
  }
}
