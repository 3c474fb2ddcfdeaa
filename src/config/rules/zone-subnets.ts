import { formatAddress, overlaps, parseAddress, parseCidr, within } from '../../base/ipv4.js'
import { hasVirtualIp } from '../../model/cluster.js'
import { isAligned } from '../convert.js'
import { type FieldPath, type Finding, pathText, wrong } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

const zonesPath: FieldPath = ['spec', 'network', 'zoneSubnets']

/** Zones can share a subnet. */
export const zoneSubnetTexts: Rule = ({ cluster: { network } }) => {
  const others = (['podSubnet', 'serviceSubnet'] as const).map((one) => ({
    field: `spec.network.${one}`,
    subnet: network[one],
  }))
  const zones = Object.entries(network.zoneSubnets ?? {}).map(([zone, subnet]) => {
    const path = [...zonesPath, zone]
    return { path, field: pathText(path), subnet }
  })

  return zones.flatMap(({ path, field, subnet }, i): Finding[] => {
    const block = parseCidr(subnet)
    if (!block) return [wrong('invalid-subnet', path, { field, found: subnet })]
    if (!isAligned(subnet)) {
      return [
        wrong('subnet-has-host-bits', path, {
          field,
          found: subnet,
          meant: formatAddress(block.first),
          length: block.length,
        }),
      ]
    }

    const other = [...others, ...zones.slice(0, i).filter((zone) => zone.subnet !== subnet)].find(
      (one) => {
        const theirs = parseCidr(one.subnet)
        return theirs !== undefined && overlaps(block, theirs)
      },
    )

    return other
      ? [
          wrong('subnets-overlap', path, {
            field,
            subnet,
            otherField: other.field,
            otherSubnet: other.subnet,
          }),
        ]
      : []
  })
}

export const machinesInZoneSubnets: Rule = ({ cluster: { network, machines } }) => {
  if (!network.zoneSubnets) return []

  const subnets = new Map(Object.entries(network.zoneSubnets))
  return machines.flatMap(({ name, address, zone }, i): Finding[] => {
    const outside = (path: FieldPath, why: string, what: string): Finding[] => [
      wrong('machine-outside-zone-subnet', path, { name, why, what }),
    ]

    if (zone === undefined) {
      return outside(
        machinePath(i),
        'it has no zone',
        'set its zone to one of spec.network.zoneSubnets',
      )
    }

    const subnet = subnets.get(zone)
    if (subnet === undefined) {
      return outside(
        machinePath(i, 'zone'),
        `zone ${zone} has none`,
        `correct the zone, or add ${zone} to spec.network.zoneSubnets`,
      )
    }

    const [n, block] = [parseAddress(address), parseCidr(subnet)]
    if (n === undefined || !block || within(n, block)) return []

    return outside(
      machinePath(i, 'address'),
      `${address} is outside ${subnet} of zone ${zone}`,
      'correct its address or its zone',
    )
  })
}

/** These parts find their neighbours with ARP, which no router forwards. */
export const partsCrossRouters: Rule = ({ cluster }) => {
  if (!cluster.network.zoneSubnets) return []

  const parts: [isUsed: boolean, part: string, what: string][] = [
    [
      hasVirtualIp(cluster),
      `the virtual IP of ${cluster.balancer}`,
      'set spec.balancer to external or node-local',
    ],
    [
      cluster.network.plugin.kind === 'routed',
      'the network plugin routed',
      'set spec.network.plugin to { manifest: FILE } or none, and use a plugin with tunnels, such as Cilium, Calico or flannel',
    ],
    [
      cluster.loadBalancer !== undefined,
      'MetalLB',
      'remove spec.loadBalancer, and use the load balancers of your network or cloud',
    ],
  ]

  return parts.flatMap(([isUsed, part, what]) =>
    isUsed ? [{ ...wrong('part-needs-one-subnet', zonesPath, { part, what }), atKey: true }] : [],
  )
}
