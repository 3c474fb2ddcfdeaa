import {
  isInRange,
  parseAddress,
  parseCidr,
  parsePool,
  type Range,
  rangesOverlap,
} from '../../base/ipv4.js'
import { listApiEndpointAddresses, nodes } from '../../model/cluster.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath, warningAt } from '../finding.js'
import type { Rule } from './rule.js'

interface Pool {
  text: string
  path: FieldPath
  range: Range | undefined
}

const parsePools = (texts: readonly string[]): Pool[] =>
  texts.map((text, i) => ({
    text,
    path: ['spec', 'loadBalancer', 'addressPool', i],
    range: parsePool(text),
  }))

/** MetalLB address pools must not overlap addresses in use. Reports each pool's first conflict. */
export const addressPools: Rule = ({ cluster }) => {
  const pools = parsePools(cluster.loadBalancer?.addressPool ?? [])
  const { network } = cluster
  return pools.flatMap(({ text, path, range }, i): Finding[] => {
    if (!range) {
      return [
        errorAt('invalid-address-range', path, { field: formatConfigPath(path), found: text }),
      ]
    }

    const isInPool = (address: string): boolean => {
      const ip = parseAddress(address)
      return ip !== undefined && isInRange(ip, range)
    }

    const overlapsPool = (subnet: string): boolean => {
      const block = parseCidr(subnet)
      return block !== undefined && rangesOverlap(block, range)
    }

    const reportConflict = (description: string): Finding[] => [
      errorAt('pool-holds-used-addresses', path, { pool: text, what: description }),
    ]

    const endpoint = listApiEndpointAddresses(cluster).find(isInPool)
    if (endpoint) return reportConflict(`the endpoint ${endpoint}`)

    const machine = cluster.machines.find((candidate) => isInPool(candidate.address))
    if (machine) return reportConflict(`the address ${machine.address} of ${machine.name}`)
    if (overlapsPool(network.podSubnet)) {
      return reportConflict(`the pod subnet ${network.podSubnet}`)
    }
    if (overlapsPool(network.serviceSubnet)) {
      return reportConflict(`the Service subnet ${network.serviceSubnet}`)
    }

    const earlierPool = pools
      .slice(0, i)
      .find((pool) => pool.range && rangesOverlap(pool.range, range))
    if (earlierPool) return reportConflict(`the pool ${earlierPool.text}`)

    const machineSubnet = parseCidr(network.machineSubnet)
    if (
      !machineSubnet ||
      network.zoneSubnets ||
      (isInRange(range.first, machineSubnet) && isInRange(range.last, machineSubnet))
    ) {
      return []
    }

    return [warningAt('pool-outside-subnet', path, { pool: text, subnet: network.machineSubnet })]
  })
}

/**
 * Warns if the file explicitly sets more CoreDNS replicas than there are nodes. The default of two
 * replicas on a single node is harmless, and other rules report the single node.
 */
export const dnsReplicas: Rule = ({ cluster, wire }) => {
  const replicas = wire.spec.dns?.replicas
  const count = nodes(cluster).length
  if (replicas === undefined || replicas <= count) return []

  return [
    warningAt('more-dns-replicas-than-nodes', ['spec', 'dns', 'replicas'], {
      replicas,
      nodes: count,
    }),
  ]
}
