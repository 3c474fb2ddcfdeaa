// Cluster file rules for the API endpoint's address and port, and for its additional addresses
// (spec.endpoint.also). With the `node-local` balancer there is no virtual IP: each node runs its
// own API proxy.

import { isInSubnet, parseAddress, parseCidr } from '../../base/ipv4.js'
import {
  type Cluster,
  controlPlanes,
  hasVirtualIp,
  isNode,
  isSameApiEndpoint,
  listApiEndpoints,
  type MachineSpec,
  nodeLocalAddress,
} from '../../model/cluster.js'
import { usesRouterIds } from '../../virtual-ip/managers.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath, warningAt } from '../finding.js'
import { formatEndpointFields } from '../other-tools.js'
import {
  describeInferredSubnet,
  explainInvalidAddress,
  explainUnusableAddress,
} from './addresses.js'
import type { Rule } from './rule.js'

const addressPath: FieldPath = ['spec', 'endpoint', 'address']
const portPath: FieldPath = ['spec', 'endpoint', 'port']

/**
 * Every API server listens on this port of its own machine, independent of the port of the
 * endpoint.
 */
const apiServerPort = 6443

const findMachineByAddress = (
  cluster: Cluster,
  address = cluster.endpoint.address,
): MachineSpec | undefined => cluster.machines.find((machine) => machine.address === address)

const alsoPath: FieldPath = ['spec', 'endpoint', 'also']

/** Every address that leads to the API, with its field. */
const listEndpointAddresses = ({ endpoint }: Cluster): { address: string; path: FieldPath }[] => [
  { address: endpoint.address, path: addressPath },
  ...(endpoint.also ?? []).map(({ address }, i) => ({ address, path: [...alsoPath, i] })),
]

export const endpointAddress: Rule = ({ cluster, wire }) =>
  listEndpointAddresses(cluster).flatMap(({ address, path }): Finding[] => {
    if (path === addressPath && wire.spec.endpoint.address === undefined) return []

    const field = formatConfigPath(path)
    const ip = parseAddress(address)
    const fields = address.includes(':') && formatEndpointFields(address)
    const dnsNameNote = /[a-z]/i.test(address) ? ' (a DNS name belongs in spec.endpoint.name)' : ''
    const note = fields ? ` (write ${fields})` : explainInvalidAddress(address) || dnsNameNote

    if (ip === undefined) {
      return [errorAt('invalid-address', path, { field, found: address, why: note })]
    }

    const subnet = cluster.network.machineSubnet
    const reason = explainUnusableAddress(ip, subnet)
    return reason
      ? [errorAt('unusable-address', path, { field, address, why: reason, subnet })]
      : []
  })

export const noFreeAddressHint =
  "If you have none, set spec.balancer to node-local and use a control plane's address"

/** The endpoint can be a machine's own address only with node-local balancers. */
export const endpointIsNotMachineAddress: Rule = ({ cluster }) => {
  if (cluster.balancer === 'node-local') return []

  const hint =
    cluster.balancer === 'external'
      ? 'write the address of your load balancer'
      : `choose a free address in ${cluster.network.machineSubnet}`

  return listEndpointAddresses(cluster).flatMap(({ address, path }) => {
    const owner = findMachineByAddress(cluster, address)
    if (!owner) return []

    const alternative = path === addressPath ? `. ${noFreeAddressHint}` : ''
    const data = { address, machine: owner.name, what: hint + alternative }
    return [errorAt('endpoint-is-machine-address', path, data)]
  })
}

export const virtualIpInSubnet: Rule = (subject) => {
  const { cluster } = subject
  const subnet = cluster.network.machineSubnet
  if (!hasVirtualIp(cluster) || cluster.network.zoneSubnets || !parseCidr(subnet)) return []

  return listEndpointAddresses(cluster).flatMap(({ address, path }) => {
    const ip = parseAddress(address)
    if (ip === undefined || explainUnusableAddress(ip, subnet) || isInSubnet(address, subnet)) {
      return []
    }
    // If the address is in the pod or Service subnet, another rule reports that.
    if (
      isInSubnet(address, cluster.network.podSubnet) ||
      isInSubnet(address, cluster.network.serviceSubnet)
    ) {
      return []
    }

    return [
      errorAt('virtual-ip-outside-subnet', path, {
        address,
        subnet,
        derived: describeInferredSubnet(subject),
      }),
    ]
  })
}

/** Balancers with the same router id agree on one holder, so every virtual IP needs its own. */
export const uniqueEndpoints: Rule = ({ cluster }) => {
  const entries = listApiEndpoints(cluster)
  return entries.flatMap((entry, i): Finding[] => {
    const reportConflict = (reason: string, hint: string): Finding[] => [
      errorAt('endpoint-entries-conflict', [...alsoPath, i - 1], {
        address: entry.address,
        why: reason,
        what: hint,
      }),
    ]

    const earlierEntries = entries.slice(0, i)
    if (earlierEntries.some((other) => isSameApiEndpoint(entry, other))) {
      return reportConflict('is listed twice', 'remove it from spec.endpoint.also')
    }

    const duplicate = earlierEntries.find(
      (other) => other.virtualRouterId === entry.virtualRouterId && other.address !== entry.address,
    )
    if (!duplicate || !usesRouterIds(cluster)) return []

    return reportConflict(
      `has the VRRP router ID ${entry.virtualRouterId} of ${duplicate.address}`,
      'set its virtualRouterId to a free number from 1 to 255',
    )
  })
}

/**
 * The endpoint must be outside the pod and Service subnets. If it is also in the machine subnet,
 * the subnets are wrong, not the endpoint. disjointSubnets reports that.
 */
export const endpointOutsidePods: Rule = ({ cluster: { network }, cluster }) =>
  listEndpointAddresses(cluster).flatMap(({ address, path }) => {
    const field = (['podSubnet', 'serviceSubnet'] as const).find((candidate) =>
      isInSubnet(address, network[candidate]),
    )
    if (!field || isInSubnet(address, network.machineSubnet)) return []

    return [
      errorAt('endpoint-inside-cluster-subnet', path, {
        address,
        field: `spec.network.${field}`,
        subnet: network[field],
      }),
    ]
  })

/**
 * With node-local, only clients outside the nodes use the endpoint, and something must listen
 * there.
 */
export const nodeLocalEndpoint: Rule = ({ cluster, wire }): Finding[] => {
  if (cluster.balancer !== 'node-local' || wire.spec.controlPlane?.hosted) return []

  const { address, port } = cluster.endpoint
  const example = controlPlanes(cluster)[0]?.address ?? ''
  const owner = findMachineByAddress(cluster)
  if (!owner) {
    // The load balancer of a cloud has its address in the subnet of a zone, so allow that.
    const hasNoListener =
      !cluster.network.zoneSubnets && isInSubnet(address, cluster.network.machineSubnet)
    return hasNoListener
      ? [errorAt('virtual-ip-without-balancer', addressPath, { address, example })]
      : []
  }

  if (!owner.roles.includes('control-plane')) {
    const reason = `${owner.name} is not a control plane`
    return [
      errorAt('endpoint-without-api-server', addressPath, {
        address,
        port,
        why: reason,
        meant: `the address of a control plane, ${example}`,
      }),
    ]
  }

  if (port !== apiServerPort) {
    const reason = `the API server of ${owner.name} listens on port ${apiServerPort}`
    return [
      errorAt('endpoint-without-api-server', portPath, {
        address,
        port,
        why: reason,
        meant: `port ${apiServerPort}, or remove the field`,
      }),
    ]
  }

  return controlPlanes(cluster).length > 1
    ? [warningAt('endpoint-depends-on-one-machine', addressPath, { machine: owner.name })]
    : []
}

/**
 * Every node binds the node-local proxy address to its loopback interface, so neither the endpoint
 * nor a subnet may use it.
 */
export const nodeLocalAddressFree: Rule = ({ cluster, wire }) => {
  if (cluster.balancer !== 'node-local' || wire.spec.controlPlane?.hosted) return []

  const reportConflict = (path: FieldPath, value: string): Finding =>
    errorAt('node-proxy-address-taken', path, {
      field: formatConfigPath(path),
      value,
      address: nodeLocalAddress,
    })

  if (cluster.endpoint.address === nodeLocalAddress) {
    return [reportConflict(addressPath, nodeLocalAddress)]
  }

  return (['machineSubnet', 'podSubnet', 'serviceSubnet'] as const)
    .filter((field) => isInSubnet(nodeLocalAddress, cluster.network[field]))
    .slice(0, 1)
    .map((field) => reportConflict(['spec', 'network', field], cluster.network[field]))
}

/**
 * Processes that listen on all addresses of a machine with a proxy, and therefore on the virtual
 * IP.
 */
const listUsedPorts = (machine: MachineSpec): [number, string][] => {
  return [
    [machine.ssh?.port ?? 22, 'sshd'],
    ...(isNode(machine) ? ([[10_250, 'kubelet'], [10_256, 'kube-proxy']] as [number, string][]) : []), // biome-ignore format: pairs
  ]
}

export const endpointPortFree: Rule = ({ cluster }) => {
  if (!hasVirtualIp(cluster)) return []

  const machines = cluster.machines.filter((machine) => machine.roles.includes('balancer'))
  const findings = listApiEndpoints(cluster).flatMap(({ port }, i): Finding[] => {
    const path = i === 0 ? portPath : [...alsoPath, i - 1]
    for (const machine of machines) {
      const listener = listUsedPorts(machine).find(([usedPort]) => usedPort === port)?.[1]
      if (listener) {
        return [errorAt('endpoint-port-taken', path, { port, machine: machine.name, by: listener })]
      }
    }

    return []
  })

  // Additional addresses inherit the endpoint's port by default, so report only the first conflict.
  return findings.slice(0, 1)
}
