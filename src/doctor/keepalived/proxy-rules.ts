import { parseAddress } from '../../base/ipv4.js'
import type { DiscoveredHost } from '../../model/survey.js'
import { editsOf, firstConfirm } from '../correction.js'
import type { Mistake } from '../finding.js'
import { isLoopback } from '../formats/url.js'
import type { Rule, Site } from '../program.js'
import { apiProxiesIn } from '../proxy/api-proxies.js'
import type { ApiProxy, ProxyListener } from '../proxy/summary.js'
import { apiBalancersOf, at, type Balancer, balancersOf, proxiesOn } from './balancers.js'
import { lastOf } from './blocks.js'

/** Lets a proxy listen on the virtual IP too, also while another machine has it. */
const listenThere = (
  { program }: ApiProxy,
  listener: ProxyListener,
  address: string,
  verb: 'addAfter' | 'replace',
): string[] =>
  program === 'haproxy'
    ? editsOf(listener)[verb](
        listener,
        `bind ${address}:${listener.port}${listener.options ?? ''} transparent`,
      )
    : [
        firstConfirm(
          'sysctl -n net.ipv4.ip_nonlocal_bind',
          'prints 1 on every balancer',
          'nginx does not start on a standby',
        ),
        ...editsOf(listener)[verb](
          listener,
          `listen ${address}:${listener.port}${listener.options ?? ''};`,
        ),
      ]

const network = (address: string): string => address.replace(/\d+$/, '')
const isPlain = ({ address = '' }: ProxyListener): boolean => parseAddress(address) !== undefined

/** The first instance of each configuration stands for its machine. */
const machinesOf = (site: Site): (Balancer & { virtualIps: string[] })[] =>
  apiBalancersOf(site)
    .filter((balancer, i, all) => all.findIndex(({ config }) => config === balancer.config) === i)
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
    for (const { name, file, proxies, virtualIps, config } of machinesOf(site)) {
      const listeners = proxies.flatMap((proxy) =>
        proxy.listeners.map((listener) => ({ proxy, listener })),
      )
      const first = listeners.find(({ listener }) => !listener.address?.startsWith('127.'))

      const isKnown =
        !config.partial &&
        config.instances.every(
          (instance) => instance.addresses.length === instance.addressLines.length,
        )

      const [virtualIp] = virtualIps
      if (
        !first ||
        !virtualIp ||
        !isKnown ||
        listeners.some(
          ({ listener }) => !isPlain(listener) || virtualIps.includes(listener.address ?? ''),
        )
      ) {
        continue
      }

      const { address = '' } = first.listener
      // IPVS forwards to the proxy. Loose files of two networks do not belong together.
      if (
        lastOf(config.top, 'virtual_server') ||
        (file.host === undefined && network(address) !== network(virtualIp))
      ) {
        continue
      }

      yield {
        host: file.host,
        at: first.listener.at,
        message: `${first.proxy.program} listens on ${address}, but the virtual IP is ${virtualIp}.`,
        consequence: `While ${name} holds the virtual IP, connections to the API are refused.`,
        harm: 'cuts-normal-use',
        correction: listenThere(first.proxy, first.listener, virtualIp, 'addAfter'),
      }
    }
  },
}

/** Undefined if nothing shows the setting. */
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
    for (const { name, file, proxies, virtualIps, instance, live } of machinesOf(site)) {
      const allowed = allowsNonlocal(
        site.discovery.hosts.find((host) => host.name === (file.host ?? '')),
      )
      const startsProxy = ['notify', 'notify_master'].some((keyword) =>
        lastOf(instance.block.children, keyword),
      )

      for (const proxy of allowed ? [] : proxies) {
        for (const listener of proxy.listeners.filter(
          (candidate) => isPlain(candidate) && !candidate.transparent,
        )) {
          const { address = '' } = listener
          const isVirtual = virtualIps.includes(address)
          const isOfPeer =
            instance.peers.includes(address) &&
            address !== instance.source &&
            instance.source !== undefined

          const isAbsent =
            live &&
            !address.startsWith('127.') &&
            !Object.values(live.addresses)
              .flat()
              .some((one) => one.startsWith(`${address}/`))
          if (isVirtual ? startsProxy : !isOfPeer && !isAbsent) continue

          const isCertain = allowed === false || !isVirtual
          yield {
            host: file.host,
            at: listener.at,
            message: `${proxy.program} listens on ${address}, which ${isVirtual ? 'a standby does not have' : 'is not an address of this machine'}.`,
            consequence: `${allowed === false ? 'The' : 'Unless net.ipv4.ip_nonlocal_bind is 1, the'} proxy does not start on ${name}${isVirtual ? ' while another machine holds the virtual IP' : ''}.`,
            harm: isCertain ? 'cannot-start' : undefined,
            correction:
              isVirtual && proxy.program === 'nginx'
                ? ['# In /etc/sysctl.d/90-virtual-ip.conf:', 'net.ipv4.ip_nonlocal_bind = 1']
                : listenThere(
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

const loop: Rule = {
  id: 'keepalived/proxy-loop',
  title: 'The proxy forwards to the virtual IP',
  explanation:
    'The servers of the proxy must be the API servers. A connection to the virtual IP and the port of the proxy returns to the proxy.',
  *check(site) {
    for (const { file, proxies, virtualIps } of machinesOf(site)) {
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

/** A file that doctor cannot read as such may still move the address. */
const virtualIpElsewhere = ({ discovery }: Site): boolean =>
  discovery.hosts.some(
    ({ live, files }) =>
      !live && files.some(({ text }) => /keepalived|vrrp_instance|kube-vip|IPaddr2/i.test(text)),
  )

const serves = ({ listeners }: ApiProxy): boolean =>
  listeners.some(({ address }) => address !== undefined && !isLoopback(address))

const secondBalancer = [
  '# Run the same proxy on a second machine, and keepalived with a virtual IP on both.',
]

/** The directories of a repository are no hosts, and one file can be for several. */
const inRepository = (site: Site): Mistake[] =>
  (virtualIpElsewhere(site) ? [] : apiProxiesIn(site))
    .filter(({ proxy }) => !proxy.listeners.every(({ address }) => address && isLoopback(address)))
    .slice(0, 1)
    .map(({ file, proxy }) => ({
      host: file.host,
      at: proxy.at,
      message: 'No file of this repository moves the address of the proxy to another machine.',
      consequence:
        'Unless something else does, the API is down for as long as the machine of the proxy is.',
      correction: secondBalancer,
    }))

const oneBalancer: Rule = {
  id: 'keepalived/one-balancer',
  title: 'There is only one load balancer',
  explanation:
    'Several API servers behind one proxy are as available as that proxy. This rule needs the hosts of a cluster, a directory for each ' +
    'of them, or a repository with a README, where it is a warning. It cannot see whether two balancers are virtual machines on one computer.',
  *check(site) {
    if (
      site.discovery.hosts.some(({ files }) =>
        files.some(
          ({ path, isFound }) => isFound && /(^|\/)readme[^/]*$/i.test(path.replace(/\/<.*/, '')),
        ),
      )
    ) {
      return yield* inRepository(site)
    }

    const hosts = site.discovery.hosts.filter(({ name }) => name !== '')
    const { unreached = [], unexamined } = site.discovery
    const mayHaveMore =
      unreached.some(({ roles }) => roles.includes('balancer')) ||
      unexamined.some(({ what }) => what === 'other load balancers')
    if (hosts.length < 2 || mayHaveMore) return

    for (const { name, instance, peers } of apiBalancersOf(site)) {
      if (
        peers.length === 0 &&
        instance.addresses.length > 0 &&
        instance.peers.every((peer) => peer === instance.source)
      ) {
        yield {
          ...at(instance.block),
          message: `No other examined host has the virtual IP ${instance.addresses[0]} in its configuration.`,
          consequence: `Unless another balancer exists, the API is down for as long as ${name} is.`,
          correction: [
            '# Give doctor the other balancers too, or add one with the same instance and a lower priority.',
          ],
        }
      }
    }

    if (balancersOf(site).length > 0 || virtualIpElsewhere(site)) return

    const [only, ...others] = hosts.flatMap((host) =>
      proxiesOn(site, host.name)
        .filter(serves)
        .slice(0, 1)
        .map((proxy) => ({ host, proxy })),
    )
    if (!only || others.length > 0 || only.proxy.servers.length < 2) return

    yield {
      host: only.host.name,
      at: only.proxy.at,
      message: `${only.host.name} is the only host with a proxy for the API, and there is no virtual IP.`,
      consequence: `If ${only.host.name} fails, the API is down until it is repaired.`,
      outages: ['holder-power', 'proxy-stop', 'proxy-freeze'].map((fault) => ({
        fault,
        span: 'until repaired',
      })),
      correction: secondBalancer,
    }
  },
}

export const proxyRules: readonly Rule[] = [notListening, nonlocalBind, loop, oneBalancer]
