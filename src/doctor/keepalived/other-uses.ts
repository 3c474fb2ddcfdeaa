// Finds what an existing load balancer does besides serving the Kubernetes API, which would be lost
// if quorate replaced its configuration.

import type { DiscoveredHost } from '../../model/discovery.js'
import { listApiProxies } from '../proxy/api-proxies.js'
import { openSite } from '../site.js'
import { findBlocks, findLastBlock, listBlockEntries } from './blocks.js'
import { keepalivedReader, type ParsedKeepalivedConfig } from './reader.js'

const standardConfigs: Readonly<Record<string, string>> = {
  haproxy: '/etc/haproxy/haproxy.cfg',
  nginx: '/etc/nginx/nginx.conf',
  keepalived: '/etc/keepalived/keepalived.conf',
}

/** Keywords with which an instance does more than hold an address. */
const extraKeywords =
  /^(notify(_master|_backup|_fault|_stop)?|use_vmac|use_ipvlan|virtual_routes|virtual_rules|virtual_ipaddress_excluded|vrf)$/

const extraBlocks = /^(virtual_server|static_(ipaddress|routes|rules)|net_namespace|bfd_instance)$/

/**
 * Directives that forward to a server or serve files. The package's default welcome page does not
 * count.
 */
const servingDirectives = {
  haproxy: /^\s*(server|server-template|dispatch|redirect|http-request\s+redirect)\s/,
  nginx:
    /(^|[\s;{])(\w+_pass\s|alias\s|return\s+30|root\s+(?!\/(var\/www|usr\/share\/nginx)\/html;))/,
}

const listOtherKeepalivedUses = (
  { top, instances, partial }: ParsedKeepalivedConfig,
  virtualIp: string,
): string[] => {
  const uses: string[] = []
  if (partial) uses.push('a part of the configuration of keepalived was not read')

  for (const address of instances.flatMap(({ addresses }) => addresses)) {
    if (address !== virtualIp) uses.push(`keepalived also holds ${address}`)
  }

  const vrrpLines = [
    ...listBlockEntries(top, 'vrrp_instance'),
    ...listBlockEntries(top, 'vrrp_sync_group'),
  ]
  const keywords = [
    ...vrrpLines.map(({ words }) => words[0] ?? '').filter((word) => extraKeywords.test(word)),
    ...top.map(({ words }) => words[0] ?? '').filter((word) => extraBlocks.test(word)),
  ]
  for (const keyword of keywords) uses.push(`keepalived uses ${keyword}`)

  const usesFifo = findBlocks(top, 'global_defs').some(
    ({ children }) =>
      findLastBlock(children, 'vrrp_notify_fifo') ?? findLastBlock(children, 'notify_fifo'),
  )
  if (usesFifo) uses.push('keepalived uses notify_fifo')

  return uses
}

/**
 * Lists what a load balancer does besides serving the API at `endpoint`, as phrases such as
 * "keepalived also holds 192.0.2.20". quorate's configuration would break each of these, so the
 * machine's setup can be replaced only if the list is empty.
 */
export const listOtherBalancerUses = (
  host: DiscoveredHost,
  endpoint: { address: string; port: number },
): string[] => {
  const site = openSite({ hosts: [host], unexamined: [] })
  const configs = site.read(keepalivedReader).flatMap(({ config }) => config.slice(0, 1))
  const uses = configs.flatMap((config) => listOtherKeepalivedUses(config, endpoint.address))

  const proxies = listApiProxies(site).map(({ proxy }) => proxy)
  const apiProxy = proxies.find(({ listeners }) =>
    listeners.some(({ port }) => port === endpoint.port),
  )
  if (!apiProxy) {
    uses.push(`no haproxy or nginx forwards port ${endpoint.port} to the API servers`)
    return [...new Set(uses)]
  }

  const { program } = apiProxy

  const belongsToApi = (path: string, line: number, text: string): boolean =>
    apiProxy.servers.some(({ at }) => at.file === path && at.line === line) ||
    text.match(/_pass\s+([^\s;]+)/)?.[1] === apiProxy.backend

  for (const [{ path, text }, readers] of site.examined) {
    const lines = readers.has(program)
      ? text.split('\n').map((line) => line.replace(/#.*/, ''))
      : []
    const otherIndex = lines.findIndex(
      (line, i) => servingDirectives[program].test(line) && !belongsToApi(path, i + 1, line),
    )
    if (otherIndex >= 0) {
      uses.push(`${program} also serves something else (${path}:${otherIndex + 1})`)
    }
  }

  for (const { address = '*', port } of apiProxy.listeners) {
    if (port !== endpoint.port || (address !== '*' && address !== endpoint.address)) {
      uses.push(`${program} also offers the API at ${address}:${port}`)
    }
  }

  // quorate's proxy listens only on the virtual IP, so a kubeconfig that uses another address of
  // this host would break.
  const directServerLines = ['127.0.0.1', 'localhost', host.name, host.live?.address].map(
    (name) => `server: https://${name}:${endpoint.port}`,
  )
  const directKubeconfig = host.files.find(({ text }) =>
    text.split('\n').some((line) => directServerLines.includes(line.trim())),
  )
  if (directKubeconfig && apiProxy.listeners.some(({ address }) => address === '*')) {
    uses.push(`${directKubeconfig.path} uses ${program} at another address than the virtual IP`)
  }

  for (const { program: name, unit, configs: paths, executable } of host.live?.processes ?? []) {
    if (name !== program && name !== 'keepalived') continue

    const isStandard =
      unit === `${name}.service` &&
      executable === `/usr/sbin/${name}` &&
      paths.join() === standardConfigs[name]
    if (!isStandard) {
      uses.push(
        `${name} is not ${name}.service with /usr/sbin/${name} and ${standardConfigs[name]}`,
      )
    }
  }

  return [...new Set(uses)]
}
