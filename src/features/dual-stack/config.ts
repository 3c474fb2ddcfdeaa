import { type Ipv6Subnet, parseIpv6, parseIpv6Subnet, shortIpv6Subnet } from '../../base/ipv6.js'
import { type FieldPath, type Finding, pathText, wrong } from '../../config/finding.js'
import { podSubnetNumber } from '../../config/pod-cidr.js'
import { machinePath, type Rule } from '../../config/rules/rule.js'
import { balancers, type Cluster, nodes, sameMachine } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import { defaultIpv6Subnets } from '../../model/settings/ipv6.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import { type Ipv6Subnets, ipv6Of, ipv6Subnets, isDualStack } from './model.js'

const sectionPath: FieldPath = ['spec', 'network', 'ipv6']
const virtualIpPath: FieldPath = ['spec', 'endpoint', 'ipv6Address']

const unusable = (path: FieldPath, why: string, remedy: string): Finding =>
  wrong('invalid-ipv6-setting', path, { field: pathText(path), why, remedy })

/**
 * Global and unique local addresses. Link-local ones are not valid for a node, and need the name of
 * an interface.
 */
const isRoutable = (address: bigint): boolean => address >> 125n === 1n || address >> 121n === 0x7en

/** The limits of the controller manager and of kubeadm. */
const prefixLengths = { podSubnet: [48, 60], serviceSubnet: [108, 124] } as const
const subnetFields = ['podSubnet', 'serviceSubnet'] as const

const subnetFault = (field: keyof Ipv6Subnets, found: string): Finding | undefined => {
  const path = [...sectionPath, field]
  const example = `write one such as ${defaultIpv6Subnets[field]}`
  const subnet = parseIpv6Subnet(found)
  if (!subnet || !isRoutable(subnet.first)) {
    return unusable(path, `is "${found}", which is no global or unique local IPv6 subnet`, example)
  }

  const [shortest, longest] = prefixLengths[field]
  if (subnet.length < shortest || subnet.length > longest) {
    return unusable(
      path,
      `is ${found}, but must be between a /${shortest} and a /${longest}`,
      example,
    )
  }

  const hasHostBits = parseIpv6(found.replace(/\/.*/, '')) !== subnet.first
  return hasHostBits
    ? unusable(path, `is ${found}, which has host bits set`, `write ${shortIpv6Subnet(found)}`)
    : undefined
}

const validSubnet = (
  { network: { ipv6 } }: Cluster,
  field: keyof Ipv6Subnets,
): Ipv6Subnet | undefined => {
  const found = ipv6?.[field] ?? defaultIpv6Subnets[field]
  return subnetFault(field, found) ? undefined : parseIpv6Subnet(found)
}

export const ipv6SubnetsUsable: Rule = ({ cluster, wire }) => {
  const { ipv6, plugin } = cluster.network
  if (!ipv6) return []
  if (wire.spec.controlPlane?.hosted) {
    return [
      {
        ...unusable(sectionPath, 'is not supported with a hosted control plane', 'remove it'),
        atKey: true,
      },
    ]
  }

  const [pods, services] = subnetFields.map((field) => validSubnet(cluster, field))
  if (!pods || !services) {
    return subnetFields.flatMap(
      (field) => subnetFault(field, ipv6[field] ?? defaultIpv6Subnets[field]) ?? [],
    )
  }

  if (pods.first <= services.last && services.first <= pods.last) {
    return [
      unusable(sectionPath, 'has subnets of pods and Services that overlap', 'change one of them'),
    ]
  }

  const room = 2 ** (64 - pods.length)
  const without = nodes(cluster).find(
    (machine, i) => (plugin.kind === 'routed' ? podSubnetNumber(cluster, machine) : i) >= room,
  )

  return without
    ? [
        unusable(
          [...sectionPath, 'podSubnet'],
          `has no /64 left for ${without.name}`,
          'write a shorter prefix, such as /48',
        ),
      ]
    : []
}

export const ipv6AddressesUsable: Rule = ({ cluster }) => {
  const owners = [
    ...cluster.machines.map((machine, i) => ({
      path: machinePath(i, 'ipv6Address'),
      found: ipv6Of(machine),
    })),
    { path: virtualIpPath, found: ipv6Of(cluster.endpoint) },
  ]

  const given = owners.flatMap(({ path, found }) => (found ? [{ path, found }] : []))
  if (!isDualStack(cluster)) {
    return given
      .slice(0, 1)
      .map(({ path }) =>
        unusable(path, 'has no effect without spec.network.ipv6', 'add "ipv6: {}" to spec.network'),
      )
  }

  return given.flatMap(({ path, found }, i): Finding[] => {
    const address = parseIpv6(found)
    if (address === undefined || !isRoutable(address)) {
      return [
        unusable(
          path,
          `is "${found}", which is no global or unique local IPv6 address`,
          'write one such as fd00:10:99::21, without a prefix length',
        ),
      ]
    }

    const twin = given.slice(0, i).find((other) => other.found === found)
    if (twin) {
      return [unusable(path, `is ${found}, as is ${pathText(twin.path)}`, 'choose another address')]
    }

    const around = subnetFields.find((field) => {
      const subnet = validSubnet(cluster, field)
      return subnet && subnet.first <= address && address <= subnet.last
    })

    return around
      ? [
          unusable(
            path,
            `is ${found}, which is in ${pathText([...sectionPath, around])}`,
            'change one of them',
          ),
        ]
      : []
  })
}

export const ipv6AddressesPresent: Rule = ({ cluster, wire }) => {
  if (!isDualStack(cluster) || wire.spec.controlPlane?.hosted) return []

  const hasSecond = cluster.endpoint.ipv6Address !== undefined
  if (hasSecond && !getVipManager(cluster)?.rules.movesIpv6) {
    return [
      unusable(
        virtualIpPath,
        `is not supported with the balancer ${cluster.balancer}`,
        'remove it, or choose another balancer',
      ),
    ]
  }

  const needing = [...nodes(cluster), ...(hasSecond ? balancers(cluster) : [])]
  return cluster.machines.flatMap((machine, i) =>
    needing.includes(machine) && !machine.ipv6Address
      ? [
          unusable(
            machinePath(i),
            'has no ipv6Address',
            `add that of ${machine.name}. On a host, this lists them: ip -6 address show scope global`,
          ),
        ]
      : [],
  )
}

/**
 * Kubernetes changes neither the pod subnets of a node nor the addresses of its pods, which include
 * those of the node.
 */
export const fixedIpv6 = (applied: Cluster, desired: Cluster): Problem[] => {
  const refusal = (field: FieldPath, was = 'absent', now = 'absent'): Problem[] =>
    was === now ? [] : [problem('field-cannot-change', { field: pathText(field), was, now })]

  const [was, now] = [ipv6Subnets(applied), ipv6Subnets(desired)]
  if (!was || !now) return refusal(sectionPath, was && 'dual stack', now && 'dual stack')

  return [
    ...subnetFields.flatMap((field) => refusal([...sectionPath, field], was[field], now[field])),
    ...desired.machines.flatMap((machine, i) => {
      const before = applied.machines.find((other) => sameMachine(other, machine))
      // A lab machine gets its addresses once.
      const isFixed = before && (nodes(applied).includes(before) || !before.ssh)
      return isFixed ? refusal(machinePath(i, 'ipv6Address'), ipv6Of(before), ipv6Of(machine)) : []
    }),
  ]
}
