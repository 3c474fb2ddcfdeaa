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

const poolsOf = (texts: readonly string[]): Pool[] =>
  texts.map((text, i) => ({
    text,
    path: ['spec', 'loadBalancer', 'addressPool', i],
    range: parsePool(text),
  }))

/** Reports only the first conflict of each pool. */
export const addressPools: Rule = ({ cluster }) => {
  const pools = poolsOf(cluster.loadBalancer?.addressPool ?? [])
  const { network } = cluster
  return pools.flatMap(({ text, path, range }, i): Finding[] => {
    if (!range) {
      return [wrong('invalid-address-range', path, { field: pathText(path), found: text })]
    }

    const holds = (address: string): boolean => {
      const n = parseAddress(address)
      return n !== undefined && within(n, range)
    }

    const meets = (subnet: string): boolean => {
      const block = parseCidr(subnet)
      return block !== undefined && overlaps(block, range)
    }

    const clash = (what: string): Finding[] => [
      wrong('pool-holds-used-addresses', path, { pool: text, what }),
    ]

    const entry = entryAddresses(cluster).find(holds)
    if (entry) return clash(`the endpoint ${entry}`)

    const machine = cluster.machines.find((candidate) => holds(candidate.address))
    if (machine) return clash(`the address ${machine.address} of ${machine.name}`)
    if (meets(network.podSubnet)) return clash(`the pod subnet ${network.podSubnet}`)
    if (meets(network.serviceSubnet)) return clash(`the Service subnet ${network.serviceSubnet}`)

    const before = pools.slice(0, i).find((pool) => pool.range && overlaps(pool.range, range))
    if (before) return clash(`the pool ${before.text}`)

    const machines = parseCidr(network.machineSubnet)
    if (
      !machines ||
      network.zoneSubnets ||
      (within(range.first, machines) && within(range.last, machines))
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
