// Cluster file rules for spec.network.zoneSubnets, which gives each zone its own machine subnet.

import {
  formatAddress,
  isInRange,
  parseAddress,
  parseCidr,
  rangesOverlap,
} from '../../base/ipv4.js'
import { hasVirtualIp } from '../../model/cluster.js'
import { isAligned } from '../convert.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

const zonesPath: FieldPath = ['spec', 'network', 'zoneSubnets']

/**
 * Zone subnets must be valid CIDRs that overlap no other subnet. Two zones may have the same one.
 */
export const validZoneSubnets: Rule = ({ cluster: { network } }) => {
  const clusterSubnets = (['podSubnet', 'serviceSubnet'] as const).map((name) => ({
    field: `spec.network.${name}`,
    subnet: network[name],
  }))
  const zones = Object.entries(network.zoneSubnets ?? {}).map(([zone, subnet]) => {
    const path = [...zonesPath, zone]
    return { path, field: formatConfigPath(path), subnet }
  })

  return zones.flatMap(({ path, field, subnet }, i): Finding[] => {
    const block = parseCidr(subnet)
    if (!block) return [errorAt('invalid-subnet', path, { field, found: subnet })]
    if (!isAligned(subnet)) {
      return [
        errorAt('subnet-has-host-bits', path, {
          field,
          found: subnet,
          meant: formatAddress(block.first),
          length: block.length,
        }),
      ]
    }

    const earlierZones = zones.slice(0, i).filter((zone) => zone.subnet !== subnet)
    const conflict = [...clusterSubnets, ...earlierZones].find((candidate) => {
      const otherBlock = parseCidr(candidate.subnet)
      return otherBlock !== undefined && rangesOverlap(block, otherBlock)
    })
    if (!conflict) return []

    const data = { field, subnet, otherField: conflict.field, otherSubnet: conflict.subnet }
    return [errorAt('subnets-overlap', path, data)]
  })
}

export const machinesInZoneSubnets: Rule = ({ cluster: { network, machines } }) => {
  if (!network.zoneSubnets) return []

  const subnets = new Map(Object.entries(network.zoneSubnets))
  return machines.flatMap(({ name, address, zone }, i): Finding[] => {
    const reportOutside = (path: FieldPath, reason: string, hint: string): Finding[] => [
      errorAt('machine-outside-zone-subnet', path, { name, why: reason, what: hint }),
    ]

    if (zone === undefined) {
      return reportOutside(
        machinePath(i),
        'it has no zone',
        'set its zone to one of spec.network.zoneSubnets',
      )
    }

    const subnet = subnets.get(zone)
    if (subnet === undefined) {
      return reportOutside(
        machinePath(i, 'zone'),
        `zone ${zone} has none`,
        `correct the zone, or add ${zone} to spec.network.zoneSubnets`,
      )
    }

    const ip = parseAddress(address)
    const block = parseCidr(subnet)
    if (ip === undefined || !block || isInRange(ip, block)) return []

    return reportOutside(
      machinePath(i, 'address'),
      `${address} is outside ${subnet} of zone ${zone}`,
      'correct its address or its zone',
    )
  })
}

/**
 * Some components need a single subnet: they find their neighbours with ARP, which no router
 * forwards.
 */
export const componentsWorkAcrossSubnets: Rule = ({ cluster }) => {
  if (!cluster.network.zoneSubnets) return []

  const components: [isUsed: boolean, part: string, hint: string][] = [
    [
      hasVirtualIp(cluster),
      `the virtual IP of ${cluster.balancer}`,
      'set spec.balancer to external or node-local',
    ],
    [
      cluster.network.plugin.kind === 'routed',
      'the network plugin routed',
      'set spec.network.plugin to { manifest: FILE } or none, and use a plugin with tunnels, such as Cilium, Calico or flannel. Or replace zoneSubnets with one machineSubnet that contains them all, and set spec.network.encapsulation to vxlan',
    ],
    [
      cluster.loadBalancer !== undefined,
      'MetalLB',
      'remove spec.loadBalancer, and use the load balancers of your network or cloud',
    ],
  ]

  return components.flatMap(([isUsed, part, hint]) =>
    isUsed
      ? [{ ...errorAt('part-needs-one-subnet', zonesPath, { part, what: hint }), atKey: true }]
      : [],
  )
}
