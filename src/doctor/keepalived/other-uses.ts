import type { DiscoveredHost } from '../../model/survey.js'
import { apiProxiesIn } from '../proxy/api-proxies.js'
import { openSite } from '../site.js'
import { allOf, entriesOf, lastOf } from './blocks.js'
import { keepalivedReader } from './reader.js'

const standardConfigs: Readonly<Record<string, string>> = {
  haproxy: '/etc/haproxy/haproxy.cfg',
  nginx: '/etc/nginx/nginx.conf',
  keepalived: '/etc/keepalived/keepalived.conf',
}

/** Keywords with which an instance does more than hold an address. */
const extras =
  /^(notify(_master|_backup|_fault|_stop)?|use_vmac|use_ipvlan|virtual_routes|virtual_rules|virtual_ipaddress_excluded|vrf)$/

const extraBlocks = /^(virtual_server|static_(ipaddress|routes|rules)|net_namespace|bfd_instance)$/

/**
 * A directive that forwards to a server or serves files. The welcome page of the package is no
 * service.
 */
const serves = {
  haproxy: /^\s*(server|server-template|dispatch|redirect|http-request\s+redirect)\s/,
  nginx:
    /(^|[\s;{])(\w+_pass\s|alias\s|return\s+30|root\s+(?!\/(var\/www|usr\/share\/nginx)\/html;))/,
}

/**
 * What a load balancer does besides the API at `endpoint`, as phrases such as "keepalived also
 * holds 192.0.2.20". quorate's configuration would end each of these, so a machine with any of them
 * must stay the owner's. Empty if it can be replaced.
 */
export const otherUsesOf = (
  host: DiscoveredHost,
  endpoint: { address: string; port: number },
): string[] => {
  const site = openSite({ hosts: [host], unexamined: [] })
  const uses: string[] = []
  const configs = site.read(keepalivedReader).flatMap(({ config }) => config.slice(0, 1))

  for (const { top, instances, partial } of configs) {
    if (partial) uses.push('a part of the configuration of keepalived was not read')
    for (const address of instances.flatMap(({ addresses }) => addresses)) {
      if (address !== endpoint.address) uses.push(`keepalived also holds ${address}`)
    }

    const inner = [...entriesOf(top, 'vrrp_instance'), ...entriesOf(top, 'vrrp_sync_group')].map(
      ({ words }) => words[0] ?? '',
    )
    const keywords = [
      ...inner.filter((word) => extras.test(word)),
      ...top.map(({ words }) => words[0] ?? '').filter((word) => extraBlocks.test(word)),
    ]

    for (const keyword of keywords) uses.push(`keepalived uses ${keyword}`)
    if (
      allOf(top, 'global_defs').some(
        ({ children }) => lastOf(children, 'vrrp_notify_fifo') ?? lastOf(children, 'notify_fifo'),
      )
    ) {
      uses.push('keepalived uses notify_fifo')
    }
  }

  const proxies = apiProxiesIn(site).map(({ proxy }) => proxy)
  const api = proxies.find(({ listeners }) => listeners.some(({ port }) => port === endpoint.port))
  if (!api) {
    return [
      ...new Set([
        ...uses,
        `no haproxy or nginx forwards port ${endpoint.port} to the API servers`,
      ]),
    ]
  }

  const { program } = api

  const isOfApi = (path: string, line: number, text: string): boolean =>
    api.servers.some(({ at }) => at.file === path && at.line === line) ||
    text.match(/_pass\s+([^\s;]+)/)?.[1] === api.backend

  for (const [{ path, text }, programs] of site.examined) {
    const lines = programs.has(program)
      ? text.split('\n').map((line) => line.replace(/#.*/, ''))
      : []
    const other = lines.findIndex(
      (line, i) => serves[program].test(line) && !isOfApi(path, i + 1, line),
    )
    if (other >= 0) uses.push(`${program} also serves something else (${path}:${other + 1})`)
  }

  for (const { address = '*', port } of api.listeners) {
    if (port !== endpoint.port || (address !== '*' && address !== endpoint.address)) {
      uses.push(`${program} also offers the API at ${address}:${port}`)
    }
  }

  // quorate's proxy listens only on the virtual IP.
  const own = ['127.0.0.1', 'localhost', host.name, host.live?.address].map(
    (name) => `server: https://${name}:${endpoint.port}`,
  )
  const direct = host.files.find(({ text }) =>
    text.split('\n').some((line) => own.includes(line.trim())),
  )
  if (direct && api.listeners.some(({ address }) => address === '*')) {
    uses.push(`${direct.path} uses ${program} at another address than the virtual IP`)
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
