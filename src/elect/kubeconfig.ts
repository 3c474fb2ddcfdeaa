// Reads the API server address and credentials for `quorate elect`, from a kubeconfig or from the
// pod's service account.

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { rootCertificates } from 'node:tls'
import { stripBrackets } from '../base/host.js'
import { inputLimits } from '../base/input-limits.js'
import { readLimitedFileSync } from '../base/text.js'
import {
  findContext,
  getText,
  type KubeconfigFields,
  readPemField,
  type SelectedContext,
  skipsVerification,
} from '../client/kubeconfig.js'
import { parseKubeconfigFile } from '../client/kubeconfig-files.js'
import type { TlsIdentity } from '../client/transport.js'
import { ProblemError, problemError } from '../model/problem.js'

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

const createTokenReader = (user: KubeconfigFields): (() => string) | undefined => {
  const file = getText(user, 'tokenFile')
  if (file) return () => readCredentialFile(file).trim()

  const token = getText(user, 'token')
  return token ? () => token : undefined
}

/** Without TLS verification, an attacker on the network could grant the lock. */
const toAccess = ({ cluster, user, userName, namespace }: SelectedContext): KubernetesAccess => {
  if (!user) throw new Error(`it has no user "${userName}"`)
  if (skipsVerification(cluster)) throw new Error('it sets insecure-skip-tls-verify')
  if (user.exec || user['auth-provider']) {
    throw new Error('its user logs in through a credential plugin')
  }

  const { host, port, secure } = parseStoreUrl(getText(cluster, 'server'), 443)
  const cert = readPemField(user, 'client-certificate', readCredentialFile)
  const key = readPemField(user, 'client-key', readCredentialFile)
  const ca =
    readPemField(cluster, 'certificate-authority', readCredentialFile) ??
    rootCertificates.join('\n')
  const bearer = createTokenReader(user)
  const serverName = getText(cluster, 'tls-server-name')

  return {
    host,
    port,
    ...(serverName ? { serverName } : {}),
    ...(secure ? { tls: { ca, ...(cert && key ? { cert, key } : {}) } } : {}),
    ...(bearer ? { bearer } : {}),
    ...(namespace ? { namespace } : {}),
  }
}

/**
 * Reads a kubeconfig with certificates (inline or in files) or a bearer token. Throws
 * lock-credentials-invalid.
 */
export const readKubeconfig = (path: string, context?: string): KubernetesAccess => {
  try {
    const bytes = readLimitedFileSync(path, inputLimits.kubeconfigBytes)
    return toAccess(findContext([parseKubeconfigFile(bytes, resolve(path))], context))
  } catch (cause) {
    if (cause instanceof ProblemError) throw cause

    const reason = (cause as Error).message
    throw problemError('lock-credentials-invalid', { path, reason }, { cause })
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
