// Cluster file rules for the machine, pod and Service subnets. `cluster` has the defaults filled
// in, so the rules consult `wire` (the file as written) to see what the user has set.

import {
  formatAddress,
  isInRange,
  parseAddress,
  parseCidr,
  rangesOverlap,
} from '../../base/ipv4.js'
import { nodes } from '../../model/cluster.js'
import { isAligned } from '../convert.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../finding.js'
import { getNodePodCidr } from '../pod-cidr.js'
import { explainInvalidDnsName } from './names.js'
import type { Rule } from './rule.js'

type SubnetField = 'podSubnet' | 'serviceSubnet' | 'machineSubnet'
const fields: readonly SubnetField[] = ['machineSubnet', 'podSubnet', 'serviceSubnet']
const networkPath = (field: SubnetField): FieldPath => ['spec', 'network', field]

export const subnetSyntax: Rule = ({ cluster, wire }) =>
  fields.flatMap((field): Finding[] => {
    const value = cluster.network[field]
    const path = networkPath(field)
    const block = parseCidr(value)
    if (wire.spec.network?.[field] === undefined) return []
    if (!block) {
      return [errorAt('invalid-subnet', path, { field: formatConfigPath(path), found: value })]
    }

    const networkAddress = formatAddress(block.first)
    return isAligned(value)
      ? []
      : [
          errorAt('subnet-has-host-bits', path, {
            field: formatConfigPath(path),
            found: value,
            meant: networkAddress,
            length: block.length,
          }),
        ]
  })

/** An overlap is reported at whichever of the two subnets the file sets. */
export const disjointSubnets: Rule = ({ cluster, wire }) => {
  const pairs: [SubnetField, SubnetField][] = [
    ['podSubnet', 'machineSubnet'],
    ['serviceSubnet', 'machineSubnet'],
    ['serviceSubnet', 'podSubnet'],
  ]

  return pairs.flatMap(([firstField, secondField]) => {
    if (
      secondField === 'machineSubnet' &&
      (cluster.network.zoneSubnets || cluster.keep?.overlappingSubnets)
    ) {
      return []
    }

    const firstBlock = parseCidr(cluster.network[firstField])
    const secondBlock = parseCidr(cluster.network[secondField])
    if (!firstBlock || !secondBlock || !rangesOverlap(firstBlock, secondBlock)) return []

    const reportedField =
      wire.spec.network?.[firstField] === undefined &&
      wire.spec.network?.[secondField] !== undefined
        ? secondField
        : firstField
    const other = reportedField === firstField ? secondField : firstField

    return [
      errorAt('subnets-overlap', networkPath(reportedField), {
        field: formatConfigPath(networkPath(reportedField)),
        subnet: cluster.network[reportedField],
        otherField: formatConfigPath(networkPath(other)),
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

  const nodeWithoutCidr = nodes(cluster).find((node) => {
    const address = parseAddress(node.address)
    if (address === undefined || !isInRange(address, machines)) return false
    const block = parseCidr(getNodePodCidr(cluster, node))
    return !block || block.first < pods.first || block.last > pods.last
  })
  if (!nodeWithoutCidr) return []

  const data = {
    subnet: cluster.network.podSubnet,
    name: nodeWithoutCidr.name,
    machineSubnet: cluster.network.machineSubnet,
    block: getNodePodCidr(cluster, nodeWithoutCidr),
    size: 24,
    why: `its position in ${cluster.network.machineSubnet} requires ${getNodePodCidr(cluster, nodeWithoutCidr)}`,
    instead: 'set a smaller spec.network.machineSubnet',
    // The suggested prefix length: a /24 (8 more bits) for every machine address.
    length: Math.max(0, machines.length - 8),
  }

  return [errorAt('pod-subnet-too-small', networkPath('podSubnet'), data)]
}

/**
 * Limits of the API server: at most 20 host bits. The tenth address must exist, because it is the
 * cluster DNS.
 */
export const serviceSubnetSize: Rule = ({ cluster }) => {
  const length = parseCidr(cluster.network.serviceSubnet)?.length
  if (length === undefined || (length >= 12 && length <= 28)) return []
  const data = { subnet: cluster.network.serviceSubnet, what: length < 12 ? 'large' : 'small' }
  return [errorAt('service-subnet-size', networkPath('serviceSubnet'), data)]
}

export const dnsDomain: Rule = ({ cluster }) => {
  const value = cluster.network.dnsDomain
  const reason = explainInvalidDnsName(value)
  return reason
    ? [
        errorAt('invalid-dns-domain', ['spec', 'network', 'dnsDomain'], {
          found: value,
          why: reason,
        }),
      ]
    : []
}
