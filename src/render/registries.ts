// Renders containerd's hosts.toml files from spec.registries: mirrors, CAs and credentials. Each is
// rendered as a template with a placeholder for the password; steps/pull-settings.ts writes the
// real file (`filled`). In this file, `host` is a registry's host name.

import { getAddressAt } from '../base/ipv4.js'
import { splitPemBlocks } from '../base/pem.js'
import { findRegistry } from '../config/registries.js'
import { readSecret } from '../config/secret.js'
import { type Cluster, getLocalFileText } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { anyRegistry, type Registry } from '../model/settings/egress.js'
import type { SecretSource } from '../model/settings/field-types.js'
import { isLabMachine, type RenderOptions } from './options.js'
import { isOnLabNetwork, usesProxy } from './proxy.js'

/** containerd reads HOST/hosts.toml in this directory for each pull. */
export const registriesDir = '/etc/quorate/registries'
/** On the gateway of a lab. */
export const labRegistryPort = 5000

export const labMirrorUrl = ({ name, hosted, network }: Cluster): string =>
  `http://${getAddressAt((hosted?.host.network ?? network).machineSubnet, -2)}:${labRegistryPort}/${name}`

const toDirectoryName = (host: string): string =>
  host === anyRegistry ? '_default' : host.replace(/:(\d+)$/, '_$1_')

/**
 * Not in the directory of the host: containerd would use a directory without hosts.toml, and so
 * ignore the mirrors for a moment.
 */
const caPath = (host: string): string =>
  `${registriesDir}/_authorities/${toDirectoryName(host)}.crt`

const getUpstreamUrl = (host: string, { plainHttp }: Registry): string =>
  `${plainHttp ? 'http' : 'https'}://${host === 'docker.io' ? 'registry-1.docker.io' : host}`

/**
 * The servers that are tried for the images of a host, in their order. Undefined = the registry in
 * the name of the image.
 */
const listServers = (
  cluster: Cluster,
  host: string,
  registry: Registry,
  options: RenderOptions,
): (URL | undefined)[] => {
  const { mirrors = [], fallback = true } = registry.mirrors
    ? registry
    : (cluster.registries?.[anyRegistry] ?? {})
  const upstream = host === anyRegistry ? undefined : new URL(getUpstreamUrl(host, registry))
  const mirrorUrls = [...new Set(mirrors.map((mirror) => new URL(mirror).href))].map(
    (href) => new URL(href),
  )

  // If this host is itself the default mirror, pull its own images from it directly.
  if (!registry.mirrors && mirrorUrls.some((url) => findRegistry(cluster, url)?.[0] === host)) {
    return withLabMirror(cluster, [upstream], options)
  }

  if (!fallback && mirrorUrls.length > 0) return withLabMirror(cluster, mirrorUrls, options)

  const otherMirrors = mirrorUrls.filter(({ href }) => href !== upstream?.href)
  return withLabMirror(cluster, [...otherMirrors, upstream], options)
}

/** In a lab, its mirror replaces the servers that the machines cannot reach. */
const withLabMirror = (
  cluster: Cluster,
  servers: (URL | undefined)[],
  options: RenderOptions,
): (URL | undefined)[] => {
  if (!isLabMachine(options)) return servers

  const reachable = servers.filter(
    (url) => url && (usesProxy(cluster, options) || isOnLabNetwork(cluster, url)),
  )
  return [...reachable, new URL(labMirrorUrl(cluster))]
}

/** Renders the hosts.toml line with the Authorization header. */
type RenderAuthHeader = (username: string, password: SecretSource, host: string) => string

/**
 * The settings of one server. A login is a header of that server alone: containerd would offer the
 * credentials of a pull, such as those in the kubelet's config.json, to every mirror. It also sends
 * the header to the token service that the server names.
 */
const serverLines = (
  cluster: Cluster,
  url: URL | undefined,
  table: string,
  renderAuthHeader: RenderAuthHeader,
): string[] => {
  const [host = '', { username, password, caFile }] = (url && findRegistry(cluster, url)) ?? [
    undefined,
    {} as Registry,
  ]
  const cas = [
    ...(caFile ? [host] : []),
    ...(cluster.registries?.[anyRegistry]?.caFile ? [anyRegistry] : []),
  ]

  return [
    "capabilities = ['pull', 'resolve']",
    // Such as /v2/PROJECT of Harbor. containerd would append another /v2.
    ...(url && /\/v2\/./.test(url.pathname) ? ['override_path = true'] : []),
    ...(cas.length > 0 && url?.protocol !== 'http:'
      ? [`ca = [${cas.map((ca) => `'${caPath(ca)}'`).join(', ')}]`]
      : []),
    ...(username && password
      ? [`[${table}header]`, renderAuthHeader(username, password, host)]
      : []),
  ]
}

/**
 * Renders a hosts.toml. URLs need no escaping: validation allows no character that is special in a
 * TOML literal string.
 */
const renderHosts = (
  cluster: Cluster,
  servers: readonly (URL | undefined)[],
  renderAuthHeader: RenderAuthHeader,
): string => {
  const defaultServer = servers.at(-1)
  const quote = (url: URL): string => `'${url.href.replace(/\/$/, '')}'`

  const lines = [
    '# Written by quorate; changes here are overwritten.',
    ...(defaultServer ? [`server = ${quote(defaultServer)}`] : []),
    ...serverLines(cluster, defaultServer, '', renderAuthHeader),
  ]

  for (const url of servers.slice(0, -1)) {
    if (!url) continue

    const table = `host.${quote(url)}`
    lines.push('', `[${table}]`, ...serverLines(cluster, url, `${table}.`, renderAuthHeader))
  }

  return `${lines.join('\n')}\n`
}

/**
 * containerd keeps the case of the header name. Only `Authorization` is replaced by a token, and
 * removed for layers at external URLs. With another spelling, a request has two such headers, which
 * nginx rejects.
 */
const renderBasicAuth: RenderAuthHeader = (username, password, host) => {
  const secret = readSecret(password, `the password of ${host} in spec.registries`)
  return `Authorization = "Basic ${Buffer.from(`${username}:${secret}`).toString('base64')}"`
}

/**
 * containerd never reads the template. Any change of its text, also of this spelling, blocks
 * operators who lack the password.
 */
const renderPlaceholderAuth: RenderAuthHeader = (username) =>
  `authorization = ${JSON.stringify(`Basic ${username}:PASSWORD`)}`

/** The files of `spec.registries`. None in a lab that can reach none of their servers. */
export const registryFiles = (cluster: Cluster, options: RenderOptions): ManagedFile[] => {
  const entries = Object.entries(cluster.registries ?? {}).map(([host, registry]) => ({
    ...registry,
    host,
    servers: listServers(cluster, host, registry, options),
  }))
  if (isLabMachine(options) && entries.every(({ servers }) => servers.length === 1)) return []

  return entries.flatMap(({ host, caFile, servers }) => [
    ...(caFile
      ? [
          {
            path: caPath(host),
            content: `${splitPemBlocks(getLocalFileText(cluster, caFile), 'CERTIFICATE').join('\n')}\n`,
          },
        ]
      : []),
    {
      path: `${registriesDir}/${toDirectoryName(host)}/template`,
      content: renderHosts(cluster, servers, renderPlaceholderAuth),
      filled: {
        path: `${registriesDir}/${toDirectoryName(host)}/hosts.toml`,
        content: () => renderHosts(cluster, servers, renderBasicAuth),
      },
    },
  ])
}
