// Validation rules for the IPv6 settings of the cluster file, and for changes to them.

import {
  type Ipv6Subnet,
  normalizeIpv6Subnet,
  parseIpv6,
  parseIpv6Subnet,
} from '../../base/ipv6.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../../config/finding.js'
import { podSubnetNumber } from '../../config/pod-cidr.js'
import { machinePath, type Rule } from '../../config/rules/rule.js'
import { balancers, type Cluster, isSameMachine, nodes } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import { defaultIpv6Subnets } from '../../model/settings/ipv6.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import { getIpv6Address, type Ipv6Subnets, ipv6Subnets, isDualStack } from './model.js'

const sectionPath: FieldPath = ['spec', 'network', 'ipv6']
const virtualIpPath: FieldPath = ['spec', 'endpoint', 'ipv6Address']

const invalidSetting = (path: FieldPath, reason: string, hint: string): Finding =>
  errorAt('invalid-ipv6-setting', path, {
    field: formatConfigPath(path),
    why: reason,
    remedy: hint,
  })

/**
 * Accepts global (2000::/3) and unique local (fc00::/7) addresses. Link-local ones are not valid
 * for a node, and need an interface name.
 */
const isRoutable = (address: bigint): boolean => address >> 125n === 1n || address >> 121n === 0x7en

/** The prefix lengths that the controller manager and kubeadm accept. */
const prefixLengths = { podSubnet: [48, 60], serviceSubnet: [108, 124] } as const
const subnetFields = ['podSubnet', 'serviceSubnet'] as const

const validateSubnet = (field: keyof Ipv6Subnets, text: string): Finding | undefined => {
  const path = [...sectionPath, field]
  const example = `write one such as ${defaultIpv6Subnets[field]}`
  const subnet = parseIpv6Subnet(text)
  if (!subnet || !isRoutable(subnet.first)) {
    return invalidSetting(
      path,
      `is "${text}", which is not a global or unique local IPv6 subnet`,
      example,
    )
  }

  const [shortest, longest] = prefixLengths[field]
  if (subnet.length < shortest || subnet.length > longest) {
    return invalidSetting(
      path,
      `is ${text}, but must be between a /${shortest} and a /${longest}`,
      example,
    )
  }

  const hasHostBits = parseIpv6(text.replace(/\/.*/, '')) !== subnet.first
  return hasHostBits
    ? invalidSetting(
        path,
        `is ${text}, which has host bits set`,
        `write ${normalizeIpv6Subnet(text)}`,
      )
    : undefined
}

const parseValidSubnet = (
  { network: { ipv6 } }: Cluster,
  field: keyof Ipv6Subnets,
): Ipv6Subnet | undefined => {
  const text = ipv6?.[field] ?? defaultIpv6Subnets[field]
  return validateSubnet(field, text) ? undefined : parseIpv6Subnet(text)
}

export const ipv6SubnetsUsable: Rule = ({ cluster, wire }) => {
  const { ipv6, plugin } = cluster.network
  if (!ipv6) return []
  if (wire.spec.controlPlane?.hosted) {
    return [
      {
        ...invalidSetting(sectionPath, 'is not supported with a hosted control plane', 'remove it'),
        atKey: true,
      },
    ]
  }

  const [pods, services] = subnetFields.map((field) => parseValidSubnet(cluster, field))
  if (!pods || !services) {
    return subnetFields.flatMap(
      (field) => validateSubnet(field, ipv6[field] ?? defaultIpv6Subnets[field]) ?? [],
    )
  }

  if (pods.first <= services.last && services.first <= pods.last) {
    return [
      invalidSetting(sectionPath, 'has pod and Service subnets that overlap', 'change one of them'),
    ]
  }

  // Each node gets a /64 of the pod subnet.
  const nodeSubnetCount = 2 ** (64 - pods.length)
  const nodeWithoutSubnet = nodes(cluster).find((machine, i) => {
    const subnetNumber = plugin.kind === 'routed' ? podSubnetNumber(cluster, machine) : i
    return subnetNumber >= nodeSubnetCount
  })
  if (!nodeWithoutSubnet) return []

  return [
    invalidSetting(
      [...sectionPath, 'podSubnet'],
      `has no /64 left for ${nodeWithoutSubnet.name}`,
      'write a shorter prefix, such as /48',
    ),
  ]
}

/** IPv6 addresses must be routable, unique, and outside the pod and Service subnets. */
export const ipv6AddressesUsable: Rule = ({ cluster }) => {
  const fields = [
    ...cluster.machines.map((machine, i) => ({
      path: machinePath(i, 'ipv6Address'),
      text: getIpv6Address(machine),
    })),
    { path: virtualIpPath, text: getIpv6Address(cluster.endpoint) },
  ]

  const setFields = fields.flatMap(({ path, text }) => (text ? [{ path, text }] : []))
  if (!isDualStack(cluster)) {
    return setFields
      .slice(0, 1)
      .map(({ path }) =>
        invalidSetting(
          path,
          'has no effect without spec.network.ipv6',
          'add "ipv6: {}" to spec.network',
        ),
      )
  }

  return setFields.flatMap(({ path, text }, i): Finding[] => {
    const address = parseIpv6(text)
    if (address === undefined || !isRoutable(address)) {
      return [
        invalidSetting(
          path,
          `is "${text}", which is not a global or unique local IPv6 address`,
          'write one such as fd00:10:99::21, without a prefix length',
        ),
      ]
    }

    const duplicate = setFields.slice(0, i).find((other) => other.text === text)
    if (duplicate) {
      return [
        invalidSetting(
          path,
          `is ${text}, as is ${formatConfigPath(duplicate.path)}`,
          'choose another address',
        ),
      ]
    }

    const enclosingField = subnetFields.find((field) => {
      const subnet = parseValidSubnet(cluster, field)
      return subnet && subnet.first <= address && address <= subnet.last
    })
    if (!enclosingField) return []

    const subnetPath = formatConfigPath([...sectionPath, enclosingField])
    return [invalidSetting(path, `is ${text}, which is in ${subnetPath}`, 'change one of them')]
  })
}

/**
 * Every dual-stack node needs an IPv6 address. With an IPv6 virtual IP, so do the load balancers.
 */
export const ipv6AddressesPresent: Rule = ({ cluster, wire }) => {
  if (!isDualStack(cluster) || wire.spec.controlPlane?.hosted) return []

  const hasIpv6VirtualIp = cluster.endpoint.ipv6Address !== undefined
  if (hasIpv6VirtualIp && !getVipManager(cluster)?.rules.movesIpv6) {
    return [
      invalidSetting(
        virtualIpPath,
        `is not supported with the balancer ${cluster.balancer}`,
        'remove it, or choose another balancer',
      ),
    ]
  }

  const machinesNeedingIpv6 = [...nodes(cluster), ...(hasIpv6VirtualIp ? balancers(cluster) : [])]
  return cluster.machines.flatMap((machine, i) => {
    if (!machinesNeedingIpv6.includes(machine) || machine.ipv6Address) return []

    const hint = `add that of ${machine.name}. On a host, this lists them: ip -6 address show scope global`
    return [invalidSetting(machinePath(i), 'has no ipv6Address', hint)]
  })
}

/**
 * Rejects changes to the IPv6 subnets and node addresses. Kubernetes changes neither a node's pod
 * subnets nor the addresses of its pods, which include the node's addresses.
 */
export const validateIpv6Change = (applied: Cluster, desired: Cluster): Problem[] => {
  const rejectChange = (field: FieldPath, previous = 'absent', next = 'absent'): Problem[] =>
    previous === next
      ? []
      : [
          problem('field-cannot-change', {
            field: formatConfigPath(field),
            was: previous,
            now: next,
            reason: 'nodes, pods and Services keep their addresses',
          }),
        ]

  const previous = ipv6Subnets(applied)
  const next = ipv6Subnets(desired)
  if (!previous || !next) {
    return rejectChange(sectionPath, previous && 'dual stack', next && 'dual stack')
  }

  return [
    ...subnetFields.flatMap((field) =>
      rejectChange([...sectionPath, field], previous[field], next[field]),
    ),
    ...desired.machines.flatMap((machine, i) => {
      const appliedMachine = applied.machines.find((other) => isSameMachine(other, machine))
      // A lab machine (one without `ssh`) gets its addresses at creation, so they are fixed even if
      // it is not a node.
      const isFixed =
        appliedMachine && (nodes(applied).includes(appliedMachine) || !appliedMachine.ssh)
      return isFixed
        ? rejectChange(
            machinePath(i, 'ipv6Address'),
            getIpv6Address(appliedMachine),
            getIpv6Address(machine),
          )
        : []
    }),
  ]
}
