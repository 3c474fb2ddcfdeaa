// The outbound HTTP proxy (spec.proxy) for containerd and, optionally, the API server.

import { isInSubnet, parseCidr } from '../base/ipv4.js'
import { readSecret } from '../config/secret.js'
import { listNoProxyHosts } from '../machine/login-environment.js'
import { type Cluster, endpointNames, machineSubnets, nodeLocalAddress } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { isLabMachine, type RenderOptions } from './options.js'
import type { Feature } from './part.js'

export const proxyDir = '/etc/quorate/proxy'
export const proxyEnvironmentPath = `${proxyDir}/environment`

/** RFC 1918 and RFC 6598. */
const privateBlocks = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10']

const listAllMachineSubnets = (cluster: Cluster): string[] =>
  [cluster, ...(cluster.hosted ? [cluster.hosted.host] : [])].flatMap(machineSubnets)

/**
 * Whether lab machines can reach a URL. They have no route or name server outside their network.
 */
export const isOnLabNetwork = (cluster: Cluster, { hostname }: URL): boolean =>
  listAllMachineSubnets(cluster).some((subnet) => isInSubnet(hostname, subnet)) ||
  cluster.machines.some(({ name }) => name === hostname)

/**
 * The destinations that bypass the HTTP proxy, in Go's NO_PROXY format. A change restarts the
 * components that read it, so it lists subnets instead of machines, and a machine name only if a
 * registry uses it. The cluster itself connects by address.
 */
export const noProxy = (cluster: Cluster): string[] => {
  const { machines, registries = {}, loadBalancer, proxy } = cluster
  const subnets = listAllMachineSubnets(cluster)
  const isCovered = (host: string): boolean => subnets.some((subnet) => isInSubnet(host, subnet))

  const otherSubnets = machines
    .filter(({ address }) => !isCovered(address))
    .map(
      ({ address }) =>
        privateBlocks.find((block) => isInSubnet(address, block)) ??
        address.replace(/\d+$/, '0/24'),
    )

  const registryHosts = Object.entries(registries).flatMap(([host, { mirrors = [] }]) => [
    host.replace(/:\d+$/, ''),
    ...mirrors.map((mirror) => new URL(mirror).hostname),
  ])

  const candidates = [
    ...['localhost', '127.0.0.0/8', ...subnets, ...otherSubnets.sort()],
    ...listNoProxyHosts(cluster, nodeLocalAddress),
    ...endpointNames(cluster),
    ...(loadBalancer?.addressPool.filter((pool) => parseCidr(pool)) ?? []),
    ...registryHosts.filter((host) => machines.some(({ name }) => name === host)),
  ]

  return [...new Set([...candidates.filter((host) => !isCovered(host)), ...(proxy?.noProxy ?? [])])]
}

/** The proxy variables in upper and lower case, to override any that are set on the host. */
const proxyVariables = (cluster: Cluster, url: string): Record<string, string> => {
  const noProxyList = noProxy(cluster).join(',')
  return {
    HTTP_PROXY: url,
    HTTPS_PROXY: url,
    NO_PROXY: noProxyList,
    http_proxy: url,
    https_proxy: url,
    no_proxy: noProxyList,
  }
}

/**
 * False in a lab that cannot reach the proxy, for example one built from a production cluster file.
 */
export const usesProxy = (cluster: Cluster, options: RenderOptions): boolean =>
  cluster.proxy !== undefined &&
  (!isLabMachine(options) || isOnLabNetwork(cluster, new URL(cluster.proxy.url)))

/** Leaves no character that is special in a URL or in an EnvironmentFile of systemd. */
const percentEncode = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16)}`,
  )

/**
 * The variables of containerd. The kubelet needs none: it pulls nothing itself, and connects only
 * to the API and to pods.
 */
export const proxyFiles = (cluster: Cluster, options: RenderOptions): ManagedFile[] => {
  if (!cluster.proxy || !usesProxy(cluster, options)) return []

  const { url, username = '', password } = cluster.proxy

  const render = (passwordText: string): string => {
    const { protocol, host } = new URL(url)
    const credentials = password ? `${percentEncode(username)}:${passwordText}@` : ''
    const variables = proxyVariables(cluster, `${protocol}//${credentials}${host}`)
    const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\n`)

    return `# Written by quorate; changes here are overwritten.\n${lines.join('')}`
  }

  const content = (): string =>
    render(password ? percentEncode(readSecret(password, 'spec.proxy.password')) : '')

  // The template has a placeholder. steps/pull-settings.ts writes `filled`, with the real password.
  return [
    {
      path: `${proxyDir}/template`,
      content: render('PASSWORD'),
      filled: { path: proxyEnvironmentPath, content, unit: 'containerd.service' },
    },
  ]
}

export const apiServerProxy: Feature = (cluster) =>
  cluster.proxy?.apiServer
    ? { apiServer: { environment: proxyVariables(cluster, new URL(cluster.proxy.url).origin) } }
    : {}
