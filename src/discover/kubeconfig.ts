// Discovers a cluster with only the user's kubeconfig, without SSH access to its hosts.

import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { dirname, resolve } from 'node:path'
import { stringify } from 'yaml'
import { describeError } from '../base/describe-error.js'
import { groupBy } from '../base/group-by.js'
import { trustedCAs } from '../bundle/trusted-cas.js'
import {
  getPemField,
  type KubeconfigFields,
  parseHostAndPort,
  parseKubeconfigContext,
} from '../client/kubeconfig.js'
import { dialThroughProxy, findConnectProxy } from '../client/proxy.js'
import { listMirrorPods } from '../doctor/live/topology.js'
import { dialDirectly } from '../machine/dial.js'
import type { DiscoveredApi, DiscoveredHost, Discovery } from '../model/discovery.js'
import { problemError } from '../model/problem.js'
import { discoverApi } from './api.js'
import type { ApiTarget } from './api-client.js'
import { type ExecConfig, runCredentialPlugin } from './credential-plugin.js'
import { discoverEndpoint } from './endpoint.js'

const chooseProxy = (cluster: KubeconfigFields, url: URL, host: string): URL | undefined => {
  if (cluster['proxy-url']) return new URL(String(cluster['proxy-url']))

  const isLocal = /^(127\.|localhost$|::1$)/.test(host)
  return isLocal ? undefined : findConnectProxy(url, process.env)
}

/** Gets the server and credentials as kubectl would. In the errors, "it" is the kubeconfig. */
const loadKubeconfig = async (
  path: string,
  context: string | undefined,
  signal?: AbortSignal,
): Promise<{ origin: string; apiTarget: ApiTarget }> => {
  const directory = dirname(resolve(path))
  const { cluster, user } = parseKubeconfigContext(await readFile(path, 'utf8'), context)

  const readPem = async (fields: KubeconfigFields, name: string): Promise<string | undefined> => {
    const field = getPemField(fields, name)
    return field.path === undefined ? field.text : readFile(resolve(directory, field.path), 'utf8')
  }

  const server = parseHostAndPort(cluster.server)
  if (!server) throw new Error('its server is not an https:// address')

  const url = new URL(String(cluster.server).replace(/^(?!https?:)/, 'https://'))
  if (url.pathname !== '/') {
    throw new Error(
      'its server has a path, as behind Rancher; use a context that leads to the cluster itself',
    )
  }

  if (cluster['insecure-skip-tls-verify']) throw new Error('it sets insecure-skip-tls-verify')
  if (user['auth-provider']) throw new Error('it logs in with auth-provider; use exec or a token')

  const ca = await readPem(cluster, 'certificate-authority')
  const clusterInfo = {
    server: cluster.server,
    ...(ca ? { 'certificate-authority-data': Buffer.from(ca).toString('base64') } : {}),
  }
  const pluginCredential = user.exec
    ? await runCredentialPlugin(user.exec as ExecConfig, clusterInfo, directory, signal)
    : {}
  const cert = pluginCredential.clientCertificateData ?? (await readPem(user, 'client-certificate'))
  const key = pluginCredential.clientKeyData ?? (await readPem(user, 'client-key'))

  const storedToken =
    typeof user.tokenFile === 'string'
      ? await readFile(resolve(directory, user.tokenFile), 'utf8')
      : user.token
  const token =
    pluginCredential.token ?? (typeof storedToken === 'string' ? storedToken.trim() : undefined)

  const systemCAs = trustedCAs().join('\n')
  const proxy = chooseProxy(cluster, url, server.host)
  if (proxy && !proxy.protocol.startsWith('http')) {
    throw new Error('its proxy-url is not an http:// or https:// address')
  }

  const serverName = String(cluster['tls-server-name'] ?? server.host)
  const tlsOptions = {
    tls: { ca: ca ?? systemCAs, ...(cert && key ? { cert, key } : {}) },
    token,
    ...(isIP(serverName) ? {} : { serverName }),
  }

  const dial = proxy ? dialThroughProxy(proxy, dialDirectly, systemCAs) : dialDirectly
  // Like kubectl, it sends no credentials without TLS.
  const apiTarget = { ...server, dial, ...(url.protocol === 'https:' ? tlsOptions : {}) }
  return { origin: url.origin, apiTarget }
}

/** Rebuilds static pod manifests from their mirror pods, so that the manifest rules apply. */
const reconstructManifests = (api: DiscoveredApi): DiscoveredHost[] => {
  const components = [
    'kube-apiserver',
    'kube-controller-manager',
    'kube-scheduler',
    'etcd',
  ] as const
  const pods = components.flatMap((component) => listMirrorPods({ hosts: [], api }, component))
  return [...groupBy(pods, ({ spec }) => String(spec.nodeName))].map(([name, nodePods]) => ({
    name,
    files: nodePods.map(({ metadata, spec }) => ({
      path: `pod/${metadata.name}.yaml`,
      text: stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec }, { lineWidth: 0 }),
    })),
  }))
}

/**
 * Reads a cluster through its API alone. `apiTarget` serves further requests, without running a
 * credential plugin again. Throws kubeconfig-not-usable.
 */
export const discoverKubeconfig = async (
  path: string,
  { context, signal }: { context?: string | undefined; signal?: AbortSignal | undefined } = {},
): Promise<{ discovery: Discovery; apiTarget: ApiTarget }> => {
  const throwNotUsable = (cause: unknown): never => {
    signal?.throwIfAborted()
    throw problemError('kubeconfig-not-usable', { path, reason: describeError(cause) }, { cause })
  }

  const { origin, apiTarget } = await loadKubeconfig(path, context, signal).catch(throwNotUsable)
  const { api, unexamined } = await discoverApi(origin, apiTarget, signal).catch(throwNotUsable)

  const hosts = reconstructManifests(api)
  const endpoint = discoverEndpoint({ hosts: [], api })
  return { discovery: { hosts, api, ...(endpoint ? { endpoint } : {}), unexamined }, apiTarget }
}
