// Reads the API server address and credentials for `quorate elect`, from a kubeconfig or from the
// pod's service account.

import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { rootCertificates } from 'node:tls'
import { stripBrackets } from '../base/host.js'
import {
  type KubeconfigFields as Fields,
  parseKubeconfigContext,
  readPemField,
} from '../client/kubeconfig.js'
import type { TlsIdentity } from '../client/transport.js'
import { problemError } from '../model/problem.js'

/** Address and credentials of an API server. */
export interface KubernetesAccess {
  host: string
  port: number
  serverName?: string
  tls?: TlsIdentity
  /** Returns the bearer token. Called for each request. */
  bearer?: () => string
  /** Namespace of the context. */
  namespace?: string
}

/** Throws lock-credentials-invalid. */
export const readCredentialFile = (path: string): string => {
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

const readContext = (
  path: string,
  context: string | undefined,
): ReturnType<typeof parseKubeconfigContext> => {
  const text = readCredentialFile(path)
  try {
    return parseKubeconfigContext(text, context)
  } catch (cause) {
    throw problemError(
      'lock-credentials-invalid',
      { path, reason: (cause as Error).message },
      { cause },
    )
  }
}

/** Host and port of a URL such as https://10.0.0.10:6443. Throws lock-options-invalid. */
export const parseStoreUrl = (
  url: string,
  defaultPort: number,
): { host: string; port: number; secure: boolean } => {
  try {
    const { protocol, hostname, port } = new URL(url)
    if ((protocol !== 'https:' && protocol !== 'http:') || !hostname) {
      throw new Error('not http or https')
    }

    return {
      host: stripBrackets(hostname),
      port: Number(port) || defaultPort,
      secure: protocol === 'https:',
    }
  } catch (cause) {
    throw problemError(
      'lock-options-invalid',
      { what: `"${url}" is not an address such as https://10.0.0.10:${defaultPort}` },
      { cause },
    )
  }
}

const createTokenReader = (user: Fields, directory: string): (() => string) | undefined => {
  const { token, tokenFile } = user
  if (typeof tokenFile === 'string' && tokenFile) {
    return () => readCredentialFile(resolve(directory, tokenFile)).trim()
  }
  return typeof token === 'string' && token ? () => token : undefined
}

/**
 * Reads a kubeconfig with certificates (inline or in files) or a bearer token. Throws
 * lock-credentials-invalid if it is unreadable, uses a credential plugin, or disables TLS
 * verification, which would let an attacker on the network grant the lock.
 */
export const readKubeconfig = (path: string, context?: string): KubernetesAccess => {
  const { context: selectedContext, cluster, user } = readContext(path, context)
  if (cluster['insecure-skip-tls-verify']) {
    throw problemError('lock-credentials-invalid', {
      path,
      reason: 'it sets insecure-skip-tls-verify',
    })
  }

  if (user.exec || user['auth-provider']) {
    throw problemError('lock-credentials-invalid', {
      path,
      reason: 'its user logs in through a credential plugin',
    })
  }

  const directory = dirname(resolve(path))
  const readPemFile = (file: string): string => readCredentialFile(resolve(directory, file))

  const server = parseStoreUrl(String(cluster.server ?? ''), 443)
  const cert = readPemField(user, 'client-certificate', readPemFile)
  const key = readPemField(user, 'client-key', readPemFile)
  const ca =
    readPemField(cluster, 'certificate-authority', readPemFile) ?? rootCertificates.join('\n')
  const bearer = createTokenReader(user, directory)
  const serverName = cluster['tls-server-name']

  return {
    host: server.host,
    port: server.port,
    ...(typeof serverName === 'string' && serverName ? { serverName } : {}),
    ...(server.secure ? { tls: { ca, ...(cert && key ? { cert, key } : {}) } } : {}),
    ...(bearer ? { bearer } : {}),
    ...(typeof selectedContext.namespace === 'string'
      ? { namespace: selectedContext.namespace }
      : {}),
  }
}

const serviceAccountDir = '/var/run/secrets/kubernetes.io/serviceaccount'

/** Reads the in-cluster configuration from the service account. Undefined outside a pod. */
export const readInClusterAccess = (
  env: Readonly<Record<string, string | undefined>>,
): KubernetesAccess | undefined => {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = env
  if (!host) return undefined

  return {
    host,
    port: Number(port ?? 443),
    tls: { ca: readCredentialFile(`${serviceAccountDir}/ca.crt`) },
    bearer: () => readCredentialFile(`${serviceAccountDir}/token`).trim(),
    namespace: readCredentialFile(`${serviceAccountDir}/namespace`).trim(),
  }
}
