// Doctor rules that compare keepalived's virtual IP with the haproxy or nginx on the same host.

import { parseAddress } from '../../base/ipv4.js'
import type { DiscoveredHost } from '../../model/discovery.js'
import type { Rule, Site } from '../analyzer.js'
import { confirmFirst, createEdits } from '../correction.js'
import type { ApiProxy, ProxyListener } from '../proxy/summary.js'
import { type Balancer, listApiBalancers } from './balancers.js'
import { findLastBlock } from './blocks.js'

/** Lets a proxy listen on the virtual IP too, also while another machine has it. */
const suggestListener = (
  { program }: ApiProxy,
  listener: ProxyListener,
  address: string,
  edit: 'addAfter' | 'replace',
): string[] =>
  program === 'haproxy'
    ? createEdits(listener)[edit](
        listener,
        `bind ${address}:${listener.port}${listener.options ?? ''} transparent`,
      )
    : [
        confirmFirst(
          'sysctl -n net.ipv4.ip_nonlocal_bind',
          'prints 1 on every balancer',
          'nginx does not start on a standby',
        ),
        ...createEdits(listener)[edit](
          listener,
          `listen ${address}:${listener.port}${listener.options ?? ''};`,
        ),
      ]

const getNetworkPrefix = (address: string): string => address.replace(/\d+$/, '')
const hasIpv4Address = ({ address = '' }: ProxyListener): boolean =>
  parseAddress(address) !== undefined

/** The first instance of each configuration stands for its machine. */
const listMachines = (site: Site): (Balancer & { virtualIps: string[] })[] =>
  listApiBalancers(site)
    .filter(
      (balancer, i, balancers) =>
        balancers.findIndex(({ config }) => config === balancer.config) === i,
    )
    .map((balancer) => ({
      ...balancer,
      virtualIps: balancer.config.instances.flatMap(({ addresses }) => addresses),
    }))

const notListening: Rule = {
  id: 'keepalived/proxy-not-listening',
  title: 'The proxy does not listen on the virtual IP',
  explanation:
    'Clients connect to the virtual IP, so the proxy must listen on it or on all addresses. If the file names the address of one ' +
    'machine and is copied to another, the proxy there does not start, or serves nobody.',
  *check(site) {
    for (const { name, file, proxies, virtualIps, config } of listMachines(site)) {
      const listeners = proxies.flatMap((proxy) =>
        proxy.listeners.map((listener) => ({ proxy, listener })),
      )
      const external = listeners.find(({ listener }) => !listener.address?.startsWith('127.'))

      const areAddressesKnown =
        !config.partial &&
        config.instances.every(
          (instance) => instance.addresses.length === instance.addressLines.length,
        )

      const [virtualIp] = virtualIps
      if (!external || !virtualIp || !areAddressesKnown) continue

      const mayListenOnVirtualIp = listeners.some(
        ({ listener }) => !hasIpv4Address(listener) || virtualIps.includes(listener.address ?? ''),
      )
      if (mayListenOnVirtualIp) continue

      const { address = '' } = external.listener
      // With IPVS forwarding the virtual IP, the proxy need not listen on it.
      if (findLastBlock(config.top, 'virtual_server')) continue
      // Files without a host do not belong together if their networks differ.
      if (file.host === undefined && getNetworkPrefix(address) !== getNetworkPrefix(virtualIp)) {
        continue
      }

      yield {
        host: file.host,
        at: external.listener.at,
        message: `${external.proxy.program} listens on ${address}, but the virtual IP is ${virtualIp}.`,
        consequence: `While ${name} holds the virtual IP, connections to the API are refused.`,
        harm: 'cuts-normal-use',
        correction: suggestListener(external.proxy, external.listener, virtualIp, 'addAfter'),
      }
    }
  },
}

/** Reads net.ipv4.ip_nonlocal_bind. Undefined if neither a live host nor a file shows it. */
const allowsNonlocal = (host: DiscoveredHost | undefined): boolean | undefined => {
  if (host?.live) return host.live.nonlocalBind

  const values = (host?.files ?? []).flatMap(
    ({ text }) => /^[ \t]*net[./]ipv4[./]ip_nonlocal_bind[ \t]*=[ \t]*(\d)/m.exec(text)?.[1] ?? [],
  )
  return values.length === 0 ? undefined : values.includes('1')
}

const nonlocalBind: Rule = {
  id: 'keepalived/nonlocal-bind',
  title: 'The proxy listens on an address that its machine does not have',
  explanation:
    'A standby does not have the virtual IP, so a proxy that listens on it does not start there, unless net.ipv4.ip_nonlocal_bind is 1 ' +
    'or haproxy binds with transparent. Without a host or its sysctl files, this is a warning.',
  *check(site) {
    for (const { name, file, proxies, virtualIps, instance, live } of listMachines(site)) {
      const isAllowed = allowsNonlocal(
        site.discovery.hosts.find((host) => host.name === (file.host ?? '')),
      )
      const startsProxy = ['notify', 'notify_master'].some((keyword) =>
        findLastBlock(instance.block.children, keyword),
      )

      if (isAllowed) continue

      for (const proxy of proxies) {
        for (const listener of proxy.listeners) {
          if (!hasIpv4Address(listener) || listener.transparent) continue

          const { address = '' } = listener
          const isVirtual = virtualIps.includes(address)
          const belongsToPeer =
            instance.peers.includes(address) &&
            address !== instance.source &&
            instance.source !== undefined

          const isMissingOnHost =
            live &&
            !address.startsWith('127.') &&
            !Object.values(live.addresses)
              .flat()
              .some((subnet) => subnet.startsWith(`${address}/`))
          // A notify script may start the proxy only after the host has the virtual IP.
          const canBind = isVirtual ? startsProxy : !belongsToPeer && !isMissingOnHost
          if (canBind) continue

          const isCertain = isAllowed === false || !isVirtual
          yield {
            host: file.host,
            at: listener.at,
            message: `${proxy.program} listens on ${address}, which ${isVirtual ? 'a standby does not have' : 'is not an address of this machine'}.`,
            consequence: `${isAllowed === false ? 'The' : 'Unless net.ipv4.ip_nonlocal_bind is 1, the'} proxy does not start on ${name}${isVirtual ? ' while another machine holds the virtual IP' : ''}.`,
            harm: isCertain ? 'cannot-start' : undefined,
            correction:
              isVirtual && proxy.program === 'nginx'
                ? ['# In /etc/sysctl.d/90-virtual-ip.conf:', 'net.ipv4.ip_nonlocal_bind = 1']
                : suggestListener(
                    proxy,
                    listener,
                    isVirtual ? address : (virtualIps[0] ?? 'ADDRESS'),
                    'replace',
                  ),
          }
        }
      }
    }
  },
}

const proxyLoop: Rule = {
  id: 'keepalived/proxy-loop',
  title: 'The proxy forwards to the virtual IP',
  explanation:
    'The servers of the proxy must be the API servers. A connection to the virtual IP and the port of the proxy returns to the proxy.',
  *check(site) {
    for (const { file, proxies, virtualIps } of listMachines(site)) {
      for (const { servers, listeners, program } of proxies) {
        for (const server of servers) {
          if (
            virtualIps.includes(server.address) &&
            listeners.some(({ address, port }) => address === '*' && port === server.port)
          ) {
            yield {
              host: file.host,
              at: server.at,
              message: `The server ${server.address}:${server.port} is the virtual IP, where ${program} itself listens.`,
              consequence:
                'Connections return to the proxy until it has none left, and never reach an API server that way.',
              harm: 'cuts-normal-use',
              correction: ['# Name the address of each control plane instead.'],
            }
          }
        }
      }
    }
  },
}

export const proxyRules: readonly Rule[] = [notListening, nonlocalBind, proxyLoop]
