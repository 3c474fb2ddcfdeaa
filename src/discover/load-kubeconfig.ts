// Gets the server and the credentials from a kubeconfig, as kubectl would. In the errors, "it" is
// the kubeconfig.

import { isIP } from 'node:net'
import { describeError } from '../base/describe-error.js'
import { looksLikeLoopback, stripBrackets } from '../base/host.js'
import { escapeUnprintable } from '../base/printable.js'
import { trustedCAs } from '../bundle/trusted-cas.js'
import type { KubeconfigFields } from '../client/kubeconfig.js'
import { getText, skipsVerification } from '../client/kubeconfig.js'
import { isList, type KubeconfigSource, selectContext } from '../client/kubeconfig-files.js'
import { ApiError } from '../client/kubernetes-error.js'
import { dialThroughProxy, findConnectProxy } from '../client/proxy.js'
import type { ApiCredentials, Dial, RequestDefaults, TlsIdentity } from '../client/transport.js'
import { dialDirectly } from '../machine/dial.js'
import { formatShellCommand } from '../machine/process.js'
import { ProblemError, problem } from '../model/problem.js'
import {
  buildBasicAuthHeader,
  buildImpersonationHeaders,
  hasCredentials,
  readPem,
  readUserCredentials,
  requireUsableUser,
} from './kubeconfig-user.js'
import { trustIntermediates } from './trust-anchors.js'

export interface ExpiringCredentials extends ApiCredentials {
  /** Milliseconds since the epoch. Absent if a new login would give the same credentials. */
  expiresAtMs?: number | undefined
}

export interface Kubeconfig {
  contextName: string
  /** The name of the cluster's entry. */
  clusterName: string
  /** The name of the user's entry. */
  userName: string
  /** The URL of the server with its path, and without a slash at its end. */
  url: string
  /** `serverName` is empty if the certificate must contain `host`, which is then an IP address. */
  server: { host: string; port: number; serverName: string; dial: Dial } & Required<RequestDefaults>
  /** Connections pass an HTTP proxy, as a tunnel. */
  usesProxy: boolean
  /** Absent if the server has a certificate of a public CA, or if that is not verified. */
  ca: string | undefined
  /** What to tell the user before the first request. */
  warnings: string[]
  /** Reads the credentials, or runs the credential plugin. */
  logIn(signal?: AbortSignal): Promise<ExpiringCredentials>
}

/** The start of a shell command that runs kubectl, whose --kubeconfig takes no list. */
export const formatKubectlCommand = (source: KubeconfigSource): string => {
  const path = formatShellCommand([source.path])
  const command = isList(source) ? `KUBECONFIG=${path} kubectl` : `kubectl --kubeconfig ${path}`

  return source.context ? `${command} --context ${formatShellCommand([source.context])}` : command
}

/** Returns a handler that throws kubeconfig-not-usable, or the reason of the signal. */
export const rejectKubeconfig =
  (source: KubeconfigSource, signal?: AbortSignal) =>
  (cause: unknown): never => {
    signal?.throwIfAborted()

    // Only the text of the API server says what is forbidden, for example the impersonation.
    const isForbidden = cause instanceof ApiError && cause.status === 403
    const reason = (isForbidden && cause.text) || describeError(cause)

    const data = { path: source.path, reason: reason.split('\n').map(escapeUnprintable).join('\n') }
    const diagnosis = { causes: [], hint: `test it: ${formatKubectlCommand(source)} get nodes` }
    throw new ProblemError({ ...problem('kubeconfig-not-usable', data), diagnosis }, { cause })
  }

/**
 * Without a scheme, kubectl uses http:// and drops the credentials. That can work only for a
 * kubeconfig that has none, so any other gets https://.
 */
const parseServer = (server: string, needsTls: boolean): URL => {
  const defaultScheme = needsTls ? 'https' : 'http'
  const url = URL.parse(server.includes('://') ? server : `${defaultScheme}://${server}`)
  if (!url || !/^https?:$/.test(url.protocol)) {
    throw new Error('its server is not an https:// address')
  }

  return url
}

const chooseProxy = (cluster: KubeconfigFields, url: URL): URL | undefined => {
  const proxyUrl = getText(cluster, 'proxy-url')
  if (proxyUrl) {
    const proxy = URL.parse(proxyUrl)
    if (proxy && /^https?:$/.test(proxy.protocol)) return proxy

    throw new Error('its proxy-url is not an http:// or https:// address')
  }

  if (looksLikeLoopback(stripBrackets(url.hostname))) return undefined

  // In Go, the variables in upper case win.
  const { HTTPS_PROXY, https_proxy, NO_PROXY, no_proxy } = process.env
  const env = { HTTPS_PROXY: HTTPS_PROXY || https_proxy, NO_PROXY: NO_PROXY || no_proxy }
  return findConnectProxy(url, env)
}

const buildTrust = (
  ca: string | undefined,
  isInsecure: boolean,
  systemCAs: string,
): TlsIdentity => {
  if (ca === undefined) return { ca: systemCAs, ...(isInsecure ? { insecure: true } : {}) }
  if (isInsecure) {
    throw new Error('it sets both a certificate-authority and insecure-skip-tls-verify; remove one')
  }

  try {
    return { ca: trustIntermediates(ca), allowPartialTrustChain: true }
  } catch (cause) {
    throw new Error('its certificate-authority is not a valid certificate', { cause })
  }
}

/** The cluster as a credential plugin gets it (client.authentication.k8s.io). */
const buildClusterInfo = (cluster: KubeconfigFields, ca: string | undefined): KubeconfigFields => {
  const extensions = Array.isArray(cluster.extensions) ? cluster.extensions : []

  return {
    server: cluster.server,
    'tls-server-name': cluster['tls-server-name'],
    'insecure-skip-tls-verify': skipsVerification(cluster) || undefined,
    'certificate-authority-data': ca && Buffer.from(ca).toString('base64'),
    'proxy-url': cluster['proxy-url'],
    config: extensions.find((entry) => entry?.name === 'client.authentication.k8s.io/exec')
      ?.extension,
  }
}

/** Contacts nothing. Throws an Error with the reason. */
export const loadKubeconfig = async (source: KubeconfigSource): Promise<Kubeconfig> => {
  const { cluster, user: userEntry, namespace: _, ...names } = await selectContext(source)
  const user = userEntry ?? {}
  requireUsableUser(user)

  const ca = await readPem(cluster, 'certificate-authority')
  const isInsecure = skipsVerification(cluster)
  const systemCAs = trustedCAs().join('\n')
  const trust = buildTrust(ca, isInsecure, systemCAs)

  const needsTls = ca !== undefined || isInsecure || hasCredentials(user)
  const url = parseServer(getText(cluster, 'server'), needsTls)
  const usesTls = url.protocol === 'https:'
  if (usesTls && !userEntry) throw new Error(`it has no user "${names.userName}"`)

  // Like kubectl, it sends no credentials without TLS.
  const loginUser = usesTls ? user : {}
  const logIn: Kubeconfig['logIn'] = async (signal) => {
    const clusterInfo = buildClusterInfo(cluster, ca)
    const { cert, key, ...bearer } = await readUserCredentials(loginUser, clusterInfo, signal)

    return { tls: { ...trust, ...(cert && key ? { cert, key } : {}) }, ...bearer }
  }

  const host = stripBrackets(url.hostname)
  const proxy = chooseProxy(cluster, url)
  const server = {
    host,
    port: Number(url.port) || (usesTls ? 443 : 80),
    serverName: getText(cluster, 'tls-server-name') || (isIP(host) ? '' : host),
    dial: proxy ? dialThroughProxy(proxy, dialDirectly, systemCAs) : dialDirectly,
    basePath: url.pathname.replace(/\/+$/, ''),
    headers: {
      host: url.host,
      ...buildBasicAuthHeader(loginUser),
      ...buildImpersonationHeaders(user),
    },
  }

  const warning = `the kubeconfig sets insecure-skip-tls-verify, so anyone on the way to ${url.host} can pose as the cluster`

  return {
    ...names,
    url: url.origin + server.basePath,
    server,
    usesProxy: proxy !== undefined,
    ca,
    warnings: usesTls && isInsecure ? [warning] : [],
    logIn,
  }
}
