// Gets the server and the credentials from a kubeconfig, as kubectl would. In the errors, "it" is
// the kubeconfig.

import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { dirname, resolve } from 'node:path'
import { describeError } from '../base/describe-error.js'
import { looksLikeLoopback } from '../base/host.js'
import { trustedCAs } from '../bundle/trusted-cas.js'
import {
  type KubeconfigFields,
  parseHostAndPort,
  parseKubeconfigContext,
  readPemField,
} from '../client/kubeconfig.js'
import { dialThroughProxy, findConnectProxy } from '../client/proxy.js'
import type { ApiCredentials, Dial } from '../client/transport.js'
import { dialDirectly } from '../machine/dial.js'
import { problemError } from '../model/problem.js'
import { type ExecConfig, runCredentialPlugin } from './credential-plugin.js'

export interface ExpiringCredentials extends ApiCredentials {
  /** Milliseconds since the epoch. Absent if a new login would give the same credentials. */
  expiresAtMs?: number | undefined
}

export interface Kubeconfig {
  /** The name of the cluster's entry. */
  clusterName: string
  /** The name of the user's entry. */
  userName: string
  origin: string
  /** `serverName` is empty if the certificate must contain the IP address. */
  server: { host: string; port: number; serverName: string; dial: Dial }
  usesProxy: boolean
  /** Absent if the server has a certificate of a public CA. */
  ca: string | undefined
  /** Reads the credentials, or runs the credential plugin. */
  logIn(signal?: AbortSignal): Promise<ExpiringCredentials>
}

/** Another process replaces a token file, so client-go reads it again after this time. */
const tokenFileLifetimeMs = 60_000

/** Returns a handler that throws kubeconfig-not-usable, or the reason of the signal. */
export const rejectKubeconfig =
  (path: string, signal?: AbortSignal) =>
  (cause: unknown): never => {
    signal?.throwIfAborted()
    throw problemError('kubeconfig-not-usable', { path, reason: describeError(cause) }, { cause })
  }

const chooseProxy = (cluster: KubeconfigFields, url: URL, host: string): URL | undefined => {
  if (cluster['proxy-url']) return new URL(String(cluster['proxy-url']))

  return looksLikeLoopback(host) ? undefined : findConnectProxy(url, process.env)
}

const readStoredToken = async (
  { token, tokenFile }: KubeconfigFields,
  directory: string,
): Promise<Omit<ExpiringCredentials, 'tls'>> => {
  if (typeof tokenFile !== 'string') return typeof token === 'string' ? { token: token.trim() } : {}

  const text = await readFile(resolve(directory, tokenFile), 'utf8')
  return { token: text.trim(), expiresAtMs: Date.now() + tokenFileLifetimeMs }
}

/** Contacts nothing. Throws an Error with the reason. */
export const loadKubeconfig = async (path: string, contextName?: string): Promise<Kubeconfig> => {
  const directory = dirname(resolve(path))
  const text = await readFile(path, 'utf8')
  const { context, cluster, user } = parseKubeconfigContext(text, contextName)

  const address = parseHostAndPort(cluster.server)
  if (!address) throw new Error('its server is not an https:// address')

  const url = new URL(String(cluster.server).replace(/^(?!https?:)/, 'https://'))
  if (url.pathname !== '/') {
    throw new Error(
      'its server has a path, as behind Rancher; use a context that leads to the cluster itself',
    )
  }

  if (cluster['insecure-skip-tls-verify']) throw new Error('it sets insecure-skip-tls-verify')
  if (user['auth-provider']) throw new Error('it logs in with auth-provider; use exec or a token')

  const proxy = chooseProxy(cluster, url, address.host)
  if (proxy && !proxy.protocol.startsWith('http')) {
    throw new Error('its proxy-url is not an http:// or https:// address')
  }

  const readPemFile = (file: string): Promise<string> => readFile(resolve(directory, file), 'utf8')

  const ca = await readPemField(cluster, 'certificate-authority', readPemFile)
  const systemCAs = trustedCAs().join('\n')
  const clusterInfo = {
    server: cluster.server,
    ...(ca ? { 'certificate-authority-data': Buffer.from(ca).toString('base64') } : {}),
  }

  const logIn: Kubeconfig['logIn'] = async (signal) => {
    const plugin = user.exec
      ? await runCredentialPlugin(user.exec as ExecConfig, clusterInfo, directory, signal)
      : {}
    const cert =
      plugin.clientCertificateData ?? (await readPemField(user, 'client-certificate', readPemFile))
    const key = plugin.clientKeyData ?? (await readPemField(user, 'client-key', readPemFile))
    const stored = await readStoredToken(user, directory)

    return {
      tls: { ca: ca ?? systemCAs, ...(cert && key ? { cert, key } : {}) },
      token: plugin.token ?? stored.token,
      expiresAtMs: Date.parse(plugin.expirationTimestamp ?? '') || stored.expiresAtMs,
    }
  }

  const serverName = String(cluster['tls-server-name'] ?? address.host)
  const dial = proxy ? dialThroughProxy(proxy, dialDirectly, systemCAs) : dialDirectly

  return {
    clusterName: String(context.cluster),
    userName: String(context.user),
    origin: url.origin,
    server: { ...address, serverName: isIP(serverName) ? '' : serverName, dial },
    usesProxy: proxy !== undefined,
    ca,
    logIn,
  }
}
