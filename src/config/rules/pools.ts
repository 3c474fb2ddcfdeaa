import {
  overlaps,
  parseAddress,
  parseCidr,
  parsePool,
  type Range,
  within,
} from '../../base/ipv4.js'
import { entryAddresses, nodes } from '../../model/cluster.js'
import { doubtful, type FieldPath, type Finding, pathText, wrong } from '../finding.js'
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

/** Reports only the first conflict of each pool. */
export const addressPools: Rule = ({ cluster }) => {
  const pools = parsePools(cluster.loadBalancer?.addressPool ?? [])
  const { network } = cluster
  return pools.flatMap(({ text, path, range }, i): Finding[] => {
    if (!range) {
      return [wrong('invalid-address-range', path, { field: pathText(path), found: text })]
    }

    const isInPool = (address: string): boolean => {
      const ip = parseAddress(address)
      return ip !== undefined && within(ip, range)
    }

    const overlapsPool = (subnet: string): boolean => {
      const block = parseCidr(subnet)
      return block !== undefined && overlaps(block, range)
    }

    const reportConflict = (description: string): Finding[] => [
      wrong('pool-holds-used-addresses', path, { pool: text, what: description }),
    ]

    const endpoint = entryAddresses(cluster).find(isInPool)
    if (endpoint) return reportConflict(`the endpoint ${endpoint}`)

    const machine = cluster.machines.find((candidate) => isInPool(candidate.address))
    if (machine) return reportConflict(`the address ${machine.address} of ${machine.name}`)
    if (overlapsPool(network.podSubnet)) {
      return reportConflict(`the pod subnet ${network.podSubnet}`)
    }
    if (overlapsPool(network.serviceSubnet)) {
      return reportConflict(`the Service subnet ${network.serviceSubnet}`)
    }

    const earlierPool = pools.slice(0, i).find((pool) => pool.range && overlaps(pool.range, range))
    if (earlierPool) return reportConflict(`the pool ${earlierPool.text}`)

    const machineSubnet = parseCidr(network.machineSubnet)
    if (
      !machineSubnet ||
      network.zoneSubnets ||
      (within(range.first, machineSubnet) && within(range.last, machineSubnet))
    ) {
      return []
    }

    return [doubtful('pool-outside-subnet', path, { pool: text, subnet: network.machineSubnet })]
  })
}

/**
 * Only for an explicit number. The default of two replicas on a single node is harmless, and other
 * rules report the single node.
 */
export const dnsReplicas: Rule = ({ cluster, wire }) => {
  const replicas = wire.spec.dns?.replicas
  const count = nodes(cluster).length
  if (replicas === undefined || replicas <= count) return []

  return [
    doubtful('more-dns-replicas-than-nodes', ['spec', 'dns', 'replicas'], {
      replicas,
      nodes: count,
    }),
  ]
}
