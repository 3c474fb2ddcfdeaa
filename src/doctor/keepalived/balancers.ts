import { posix } from 'node:path'
import type { LiveHost } from '../../model/survey.js'
import type { VrrpTimes } from '../../virtual-ip/keepalived/outages.js'
import { placeOf, type Site, type SourceFile } from '../program.js'
import { apiProxiesIn } from '../proxy/api-proxies.js'
import type { ApiProxy } from '../proxy/summary.js'
import { allOf, type Block, lastOf } from './blocks.js'
import type { Instance } from './instance.js'
import { isLeftover, type Keepalived, keepalivedReader } from './reader.js'

/** One VRRP instance on one machine, with what surrounds it. */
export interface Balancer {
  /** For sentences: the machine, or "this balancer". */
  name: string
  file: SourceFile
  config: Keepalived
  instance: Instance
  live: LiveHost | undefined
  /** The proxies for the API among the files of its host. */
  proxies: ApiProxy[]
  /** The instances on other machines with one of its addresses. */
  peers: Balancer[]
  /** False if the address seems to serve something other than the Kubernetes API. */
  servesApi: boolean
  /** Something shows that the address is that of the API. */
  isKnownAsApi: boolean
}

export const at = ({ file, line }: Block) => placeOf(file, line)

/** The line with this keyword in the instance, otherwise the first line of the instance. */
export const lineOf = ({ instance }: Balancer, keyword: string) =>
  at(lastOf(instance.block.children, keyword) ?? instance.block)

export const nameOfKubernetes =
  /k8s|k3s|k0s|rke2|kube|api[-_ ]?server|control[-_ ]?plane|openshift|okd|\b1?6443\b/i

const otherServices =
  /mysql|maria|galera|redis|postgre|pgsql|pgpool|patroni|mongo|rabbit|ldap|pi-?hole|adguard|dns|\bnamed\b|unbound|dhcp|nfs|drbd|samba|smtpd|postfix|squid|varnish|tomcat|httpd|apache|zabbix|harbor|minio|asterisk|vpn|ipsec|conntrack|firewall|gateway|router\b|[\W_](wan|lan|gw)[\W_]/i

/**
 * Most files do not say what their address is for. They count as the API's unless they look like a
 * router or another service.
 */
const servesApi = (
  site: Site,
  { file, config, instance, proxies }: Omit<Balancer, 'servesApi' | 'isKnownAsApi'>,
): boolean => {
  const endpoint = site.discovery.endpoint?.address
  if (endpoint !== undefined) return instance.addresses.includes(endpoint)

  const bound = proxies.flatMap(({ listeners }) => listeners.map(({ address }) => address ?? ''))
  const isBound = ({ addresses }: Instance): boolean =>
    addresses.some((address) => bound.includes(address))

  if (isBound(instance) || config.instances.some(isBound)) return isBound(instance)

  const textOf = ({ block, tracked }: Instance): string =>
    [block, ...block.children].map(({ words }) => words.join(' ')).join('\n') +
    tracked.map(({ check }) => `\n${check?.name} ${check?.text}`)

  const own = textOf(instance)
  if (nameOfKubernetes.test(own)) return true
  if (
    otherServices.test(own) ||
    config.instances.some((other) => nameOfKubernetes.test(textOf(other)))
  ) {
    return false
  }

  if (proxies.length > 0 || nameOfKubernetes.test(file.text)) return true

  const isRouter =
    ['virtual_routes', 'virtual_rules'].some((keyword) =>
      lastOf(instance.block.children, keyword),
    ) ||
    config.instances.length > 2 ||
    new Set(config.instances.map((one) => one.interface)).size > 1 ||
    instance.addresses.some((address) => /\.(1|254)$|^fe80:/i.test(address))

  const forwardsOthers =
    allOf(config.top, 'virtual_server').some(({ words }) => words[2] !== '8443') &&
    instance.tracked.length === 0

  return (
    !isRouter &&
    !forwardsOthers &&
    !otherServices.test(file.text.replace(/^\s*(notification_email|smtp_).*$/gm, ''))
  )
}

const haveOtherSettings = ({ instance: a }: Balancer, { instance: b }: Balancer): boolean =>
  a.priority !== b.priority || a.source !== b.source

const directoryOf = ({ file }: Balancer): string => posix.dirname(file.origin?.path ?? file.path)

/**
 * Two files of one host are versions of each other, unless they differ as two balancers do and the
 * host is only a directory. Without hosts, files of one directory are peers unless one is a copy or
 * an example.
 */
export const onTwoMachines = (a: Balancer, b: Balancer): boolean => {
  if (a.file === b.file) return a.config !== b.config
  if (a.file.host !== b.file.host) return true
  if ([a, b].some(({ file }) => isLeftover(file.path))) return false

  return (
    a.file.host === undefined ||
    (!a.live && directoryOf(a) === directoryOf(b) && haveOtherSettings(a, b))
  )
}

/**
 * Undefined if something shows that two instances with one address belong to one cluster: their
 * place, their names, or their settings.
 */
export const doubtAboutPair = (a: Balancer, b: Balancer): string | undefined => {
  const [one, other] = [a, b].map(({ file }) =>
    (file.origin?.path ?? file.path).replace(
      /master|backup|slave|primary|secondary|standby|(?<![\d.])\d+(?![\d.]?\d)/gi,
      '',
    ),
  )

  const isNamedAlike = one === other && a.file.origin?.path !== (b.file.origin?.path ?? '')
  const isNear =
    directoryOf(a) === directoryOf(b) ||
    posix.dirname(directoryOf(a)) === posix.dirname(directoryOf(b))
  if (a.file === b.file || a.live || isNamedAlike || (isNear && haveOtherSettings(a, b))) {
    return undefined
  }

  return 'Nothing shows that the two files belong to one cluster.'
}

/** Comparisons take quadratic time. */
const mostInstances = 500

const cache = new WeakMap<Site, Balancer[]>()

export const proxiesOn = (site: Site, host: string | undefined): ApiProxy[] =>
  apiProxiesIn(site).flatMap(({ file, proxy }) => (file.host === host ? [proxy] : []))

/** All VRRP instances of a site. */
export const balancersOf = (site: Site): Balancer[] => {
  const cached = cache.get(site)
  if (cached) return cached

  const parsed = site.read(keepalivedReader)
  const proxies = new Map(
    [...new Set(parsed.map(({ file }) => file.host))].map((host) => [host, proxiesOn(site, host)]),
  )

  const all = parsed
    .flatMap(({ file, config: configs }) =>
      configs.flatMap((config) => config.instances.map((instance) => ({ file, config, instance }))),
    )
    .slice(0, mostInstances)
    .map((found): Balancer => {
      const { file, config } = found

      const isBeside = ({ at }: ApiProxy): boolean =>
        parsed.length === 1 ||
        posix.dirname(at.file) === posix.dirname(file.path) ||
        at.file.startsWith(`${file.origin?.path}/`)

      const balancer = {
        ...found,
        name: config.machine ?? file.host ?? 'this balancer',
        live: site.discovery.hosts.find(({ name }) => name === file.host)?.live,
        proxies: (proxies.get(file.host) ?? []).filter(
          (proxy) => file.host !== undefined || isBeside(proxy),
        ),
        peers: [],
      }

      const isKnownAsApi =
        balancer.proxies.length > 0 ||
        site.discovery.endpoint !== undefined ||
        nameOfKubernetes.test(file.text)

      return { ...balancer, servesApi: servesApi(site, balancer), isKnownAsApi }
    })

  for (const one of all) {
    const addresses = new Set(one.instance.addresses)
    one.peers = all.filter(
      (other) =>
        onTwoMachines(one, other) &&
        other.instance.addresses.some((address) => addresses.has(address)),
    )
  }

  cache.set(site, all)
  return all
}

export const apiBalancersOf = (site: Site): Balancer[] =>
  balancersOf(site).filter((balancer) => balancer.servesApi)

/** For sentences about an outage. */
export const isDown = ({ isKnownAsApi }: Balancer): string =>
  isKnownAsApi ? 'the API is down' : 'nothing answers there'

/** For sentences about another machine. */
export const otherName = ({ config, file }: Balancer): string =>
  config.machine ??
  (file.origin ? `line ${file.origin.line} of ${file.path}` : (file.host ?? file.path))

/**
 * The standby with the highest priority takes over. If no peer is known, its priority is assumed to
 * be near this one.
 */
export const takeoverTimesOf = (
  { instance, peers }: Balancer,
  advertMs = instance.advertMs,
): VrrpTimes => {
  const known = peers.flatMap((peer) => peer.instance.priority ?? [])
  const priority = known.length > 0 ? Math.max(...known) : Math.min(instance.priority ?? 100, 100)
  return {
    advertMs,
    version: instance.version,
    priorities: { highest: known.length > 0 ? priority : 254, lowest: priority },
  }
}
