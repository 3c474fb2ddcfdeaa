import { formatAddress, overlaps, parseAddress, parseCidr, within } from '../../base/ipv4.js'
import { nodes } from '../../model/cluster.js'
import { isAligned } from '../convert.js'
import { type FieldPath, type Finding, pathText, wrong } from '../finding.js'
import { podCidrOf } from '../pod-cidr.js'
import { dnsNameFault } from './names.js'
import type { Rule } from './rule.js'

type SubnetField = 'podSubnet' | 'serviceSubnet' | 'machineSubnet'
const fields: readonly SubnetField[] = ['machineSubnet', 'podSubnet', 'serviceSubnet']
const pathOf = (field: SubnetField): FieldPath => ['spec', 'network', field]

export const subnetTexts: Rule = ({ cluster, wire }) =>
  fields.flatMap((field): Finding[] => {
    const found = cluster.network[field]
    const path = pathOf(field)
    const block = parseCidr(found)
    if (wire.spec.network?.[field] === undefined) return []
    if (!block) return [wrong('invalid-subnet', path, { field: pathText(path), found })]

    const meant = formatAddress(block.first)
    return isAligned(found)
      ? []
      : [
          wrong('subnet-has-host-bits', path, {
            field: pathText(path),
            found,
            meant,
            length: block.length,
          }),
        ]
  })

/** Reported at the one of the two subnets that is in the file. */
export const disjointSubnets: Rule = ({ cluster, wire }) => {
  const pairs: [SubnetField, SubnetField][] = [
    ['podSubnet', 'machineSubnet'],
    ['serviceSubnet', 'machineSubnet'],
    ['serviceSubnet', 'podSubnet'],
  ]

  return pairs.flatMap(([a, b]) => {
    if (
      b === 'machineSubnet' &&
      (cluster.network.zoneSubnets || cluster.keep?.overlappingSubnets)
    ) {
      return []
    }

    const [one, two] = [parseCidr(cluster.network[a]), parseCidr(cluster.network[b])]
    if (!one || !two || !overlaps(one, two)) return []

    const written =
      wire.spec.network?.[a] === undefined && wire.spec.network?.[b] !== undefined ? b : a
    const other = written === a ? b : a

    return [
      wrong('subnets-overlap', pathOf(written), {
        field: pathText(pathOf(written)),
        subnet: cluster.network[written],
        otherField: pathText(pathOf(other)),
        otherSubnet: cluster.network[other],
      }),
    ]
  })
}

/**
 * With static routes, every node needs its own /24 (pod-cidr.ts). Reports only the first node
 * without one.
 */
export const podBlocks: Rule = ({ cluster }) => {
  const pods = parseCidr(cluster.network.podSubnet)
  const machines = parseCidr(cluster.network.machineSubnet)
  if (
    cluster.network.plugin.kind !== 'routed' ||
    !pods ||
    !machines ||
    !isAligned(cluster.network.podSubnet)
  ) {
    return []
  }

  const first = nodes(cluster).find((node) => {
    const address = parseAddress(node.address)
    if (address === undefined || !within(address, machines)) return false
    const block = parseCidr(podCidrOf(cluster, node))
    return !block || block.first < pods.first || block.last > pods.last
  })
  if (!first) return []

  const data = {
    subnet: cluster.network.podSubnet,
    name: first.name,
    machineSubnet: cluster.network.machineSubnet,
    block: podCidrOf(cluster, first),
    size: 24,
    why: `its position in ${cluster.network.machineSubnet} requires ${podCidrOf(cluster, first)}`,
    instead: 'set a smaller spec.network.machineSubnet',
    length: Math.max(0, machines.length - 8),
  }

  return [wrong('pod-subnet-too-small', pathOf('podSubnet'), data)]
}

/**
 * Limits of the API server: at most 20 host bits. The tenth address must exist, because it is the
 * cluster DNS.
 */
export const serviceSubnetSize: Rule = ({ cluster }) => {
  const length = parseCidr(cluster.network.serviceSubnet)?.length
  if (length === undefined || (length >= 12 && length <= 28)) return []
  const data = { subnet: cluster.network.serviceSubnet, what: length < 12 ? 'large' : 'small' }
  return [wrong('service-subnet-size', pathOf('serviceSubnet'), data)]
}

export const dnsDomain: Rule = ({ cluster }) => {
  const found = cluster.network.dnsDomain
  const why = dnsNameFault(found)
  return why ? [wrong('invalid-dns-domain', ['spec', 'network', 'dnsDomain'], { found, why })] : []
}
