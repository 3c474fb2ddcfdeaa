import { parseAddress, parseCidr, within } from '../base/ipv4.js'
import { readSecret } from '../config/secret.js'
import { directHosts } from '../machine/login-environment.js'
import { type Cluster, endpointNames, machineSubnets, nodeLocalAddress } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { isLabMachine, type RenderOptions } from './options.js'
import type { Feature } from './part.js'

export const proxyDir = '/etc/quorate/proxy'
export const proxyEnvironmentPath = `${proxyDir}/environment`

/** RFC 1918 and RFC 6598. */
const privateBlocks = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10']

const contains = (subnet: string, host: string): boolean => {
  const [range, address] = [parseCidr(subnet), parseAddress(host)]
  return range !== undefined && address !== undefined && within(address, range)
}

const machineSubnetsOf = (cluster: Cluster): string[] =>
  [cluster, ...(cluster.hosted ? [cluster.hosted.host] : [])].flatMap(machineSubnets)

/** Lab machines have no route and no name server for anything else. */
export const isOnLabNetwork = (cluster: Cluster, { hostname }: URL): boolean =>
  machineSubnetsOf(cluster).some((subnet) => contains(subnet, hostname)) ||
  cluster.machines.some(({ name }) => name === hostname)

/**
 * What is reached without the proxy, in the form of Go's NO_PROXY. A change restarts its readers,
 * so it has subnets instead of machines, and the name of a machine only if a registry has it. The
 * cluster itself connects to addresses.
 */
export const noProxy = (cluster: Cluster): string[] => {
  const { machines, registries = {}, loadBalancer, proxy } = cluster
  const subnets = machineSubnetsOf(cluster)
  const isCovered = (host: string): boolean => subnets.some((subnet) => contains(subnet, host))

  const others = machines
    .filter(({ address }) => !isCovered(address))
    .map(
      ({ address }) =>
        privateBlocks.find((block) => contains(block, address)) ?? address.replace(/\d+$/, '0/24'),
    )

  const pulledFrom = Object.entries(registries).flatMap(([host, { mirrors = [] }]) => [
    host.replace(/:\d+$/, ''),
    ...mirrors.map((mirror) => new URL(mirror).hostname),
  ])

  const all = [
    ...['localhost', '127.0.0.0/8', ...subnets, ...others.sort()],
    ...directHosts(cluster, nodeLocalAddress),
    ...endpointNames(cluster),
    ...(loadBalancer?.addressPool.filter((pool) => parseCidr(pool)) ?? []),
    ...pulledFrom.filter((host) => machines.some(({ name }) => name === host)),
  ]

  return [...new Set([...all.filter((host) => !isCovered(host)), ...(proxy?.noProxy ?? [])])]
}

/** In both letter cases, to replace those of the host's owner. */
const proxyVariables = (cluster: Cluster, url: string): Record<string, string> => {
  const direct = noProxy(cluster).join(',')
  return {
    HTTP_PROXY: url,
    HTTPS_PROXY: url,
    NO_PROXY: direct,
    http_proxy: url,
    https_proxy: url,
    no_proxy: direct,
  }
}

/** A lab that rehearses a production file cannot reach its proxy. */
export const usesProxy = (cluster: Cluster, options: RenderOptions): boolean =>
  cluster.proxy !== undefined &&
  (!isLabMachine(options) || isOnLabNetwork(cluster, new URL(cluster.proxy.url)))

/** Leaves no character that is special in a URL or in an EnvironmentFile of systemd. */
const encoded = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16)}`)

/**
 * The variables of containerd. The kubelet needs none: it pulls nothing itself, and connects only
 * to the API and to pods.
 */
export const proxyFiles = (cluster: Cluster, options: RenderOptions): ManagedFile[] => {
  if (!cluster.proxy || !usesProxy(cluster, options)) return []

  const { url, username = '', password } = cluster.proxy

  const render = (shown: string): string => {
    const { protocol, host } = new URL(url)
    const variables = proxyVariables(
      cluster,
      `${protocol}//${password ? `${encoded(username)}:${shown}@` : ''}${host}`,
    )

    return `# Written by quorate; changes here are overwritten.\n${Object.entries(variables)
      .map(([name, value]) => `${name}=${value}\n`)
      .join('')}`
  }

  const content = (): string =>
    render(password ? encoded(readSecret(password, 'spec.proxy.password')) : '')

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
