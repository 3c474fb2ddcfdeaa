import { parseAddress, parseCidr } from '../../base/ipv4.js'
import { parseMilliValue } from '../../base/quantity.js'
import type { Cluster } from '../../model/cluster.js'
import { hasCoredns } from '../../model/node.js'
import type { FieldPath, Finding } from '../finding.js'
import { reportBadValue, reportNoEffect, validateQuantities } from './components.js'
import { isDomain } from './labels.js'
import type { Rule } from './rule.js'

const dnsPath = (...path: string[]): FieldPath => ['spec', 'dns', ...path]

/**
 * Validates upstream DNS servers. CoreDNS exits if it forwards to itself, so loopback and its
 * Service IP (the tenth address of the Service subnet) are rejected.
 */
const validateServers = (
  { network }: Cluster,
  servers: readonly string[],
  path: FieldPath,
): Finding[] =>
  servers.flatMap((server, i) => {
    const [, host = '', port = '53'] = /^([^:]*)(?::([1-9]\d*))?$/.exec(server) ?? []
    const address = parseAddress(host)
    if (address === undefined || Number(port) > 65_535) {
      return [reportBadValue([...path, i], server, 'an IPv4 address, or ADDRESS:PORT')]
    }

    const isItself =
      /^(127|0)\./.test(host) || address - 10 === parseCidr(network.serviceSubnet)?.first
    if (!isItself) return []

    const expected = 'the address of another server: CoreDNS would forward to itself'
    return [reportBadValue([...path, i], server, expected)]
  })

const validateStubDomains = (cluster: Cluster): Finding[] =>
  Object.entries(cluster.dns.stubDomains ?? {}).flatMap(([key, servers]) => {
    const path = dnsPath('stubDomains', key)
    const domain = key.toLowerCase().replace(/\.$/, '')
    if (!isDomain(domain)) return [reportBadValue(path, key, 'a domain such as corp.example', true)]
    if (`.${domain}`.endsWith(`.${cluster.network.dnsDomain}`)) {
      return [
        reportBadValue(
          path,
          key,
          `a domain outside of ${cluster.network.dnsDomain}, which has the names of Services`,
          true,
        ),
      ]
    }

    return validateServers(cluster, servers, path)
  })

const validateResources = ({
  requests = {},
  limits = {},
}: NonNullable<Cluster['dns']['resources']>): Finding[] => {
  const quantityFindings = [
    ...validateQuantities(dnsPath('resources', 'requests'), requests),
    ...validateQuantities(dnsPath('resources', 'limits'), limits),
  ]
  if (quantityFindings.length > 0) return quantityFindings

  return Object.entries(requests)
    .filter(
      ([name, amount]) => name in limits && parseMilliValue(amount) > parseMilliValue(limits[name]),
    )
    .map(([name, amount]) =>
      reportBadValue(
        dnsPath('resources', 'requests', name),
        amount,
        `at most the limit, ${limits[name]}`,
      ),
    )
}

export const dnsSettings: Rule = ({ cluster }) => {
  const { dns } = cluster
  if (!hasCoredns(cluster)) {
    return (['stubDomains', 'upstreams', 'resources'] as const)
      .filter((field) => dns[field] !== undefined)
      .map((field) => reportNoEffect(dnsPath(field), 'CoreDNS is not enabled'))
  }

  return [
    ...validateStubDomains(cluster),
    ...validateServers(cluster, dns.upstreams ?? [], dnsPath('upstreams')),
    ...validateResources(dns.resources ?? {}),
  ]
}
