import { parseAddress, parseCidr } from '../../base/ipv4.js'
import { parseMilliValue } from '../../base/quantity.js'
import type { Cluster } from '../../model/cluster.js'
import { hasCoredns } from '../../model/node.js'
import type { FieldPath, Finding } from '../finding.js'
import { badQuantities, badValue, withoutEffect } from './components.js'
import { isDomain } from './labels.js'
import type { Rule } from './rule.js'

const at = (...path: string[]): FieldPath => ['spec', 'dns', ...path]

/** CoreDNS ends if it forwards to itself. The cluster DNS has the tenth address of the Services. */
const serverFindings = (
  { network }: Cluster,
  servers: readonly string[],
  path: FieldPath,
): Finding[] =>
  servers.flatMap((server, i) => {
    const [, host = '', port = '53'] = /^([^:]*)(?::([1-9]\d*))?$/.exec(server) ?? []
    const address = parseAddress(host)
    if (address === undefined || Number(port) > 65_535) {
      return [badValue([...path, i], server, 'an IPv4 address, or ADDRESS:PORT')]
    }

    const isItself =
      /^(127|0)\./.test(host) || address - 10 === parseCidr(network.serviceSubnet)?.first
    return isItself
      ? [
          badValue(
            [...path, i],
            server,
            'the address of another server: for CoreDNS, this one is itself',
          ),
        ]
      : []
  })

const stubFindings = (cluster: Cluster): Finding[] =>
  Object.entries(cluster.dns.stubDomains ?? {}).flatMap(([given, servers]) => {
    const [path, domain] = [at('stubDomains', given), given.toLowerCase().replace(/\.$/, '')]
    if (!isDomain(domain)) return [badValue(path, given, 'a domain such as corp.example', true)]
    if (`.${domain}`.endsWith(`.${cluster.network.dnsDomain}`)) {
      return [
        badValue(
          path,
          given,
          `a domain outside of ${cluster.network.dnsDomain}, which has the names of Services`,
          true,
        ),
      ]
    }

    return serverFindings(cluster, servers, path)
  })

const resourceFindings = ({
  requests = {},
  limits = {},
}: NonNullable<Cluster['dns']['resources']>): Finding[] => {
  const unreadable = [
    ...badQuantities(at('resources', 'requests'), requests),
    ...badQuantities(at('resources', 'limits'), limits),
  ]
  if (unreadable.length > 0) return unreadable

  return Object.entries(requests)
    .filter(
      ([name, amount]) => name in limits && parseMilliValue(amount) > parseMilliValue(limits[name]),
    )
    .map(([name, amount]) =>
      badValue(at('resources', 'requests', name), amount, `at most the limit, ${limits[name]}`),
    )
}

export const dnsSettings: Rule = ({ cluster }) => {
  const { dns } = cluster
  if (!hasCoredns(cluster)) {
    return (['stubDomains', 'upstreams', 'resources'] as const)
      .filter((field) => dns[field] !== undefined)
      .map((field) => withoutEffect(at(field), 'CoreDNS is not enabled'))
  }

  return [
    ...stubFindings(cluster),
    ...serverFindings(cluster, dns.upstreams ?? [], at('upstreams')),
    ...resourceFindings(dns.resources ?? {}),
  ]
}
