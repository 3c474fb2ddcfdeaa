import { parseAddress, parseCidr, within } from '../../base/ipv4.js'
import {
  type Cluster,
  controlPlanes,
  entriesOf,
  hasVirtualIp,
  type MachineSpec,
  nodeLocalAddress,
  sameEntry,
} from '../../model/cluster.js'
import { usesRouterIds } from '../../virtual-ip/managers.js'
import { doubtful, type FieldPath, type Finding, pathText, wrong } from '../finding.js'
import { endpointFields } from '../foreign-words.js'
import { addressFault, derivedHint, unusable } from './addresses.js'
import type { Rule } from './rule.js'

const addressPath: FieldPath = ['spec', 'endpoint', 'address']
const portPath: FieldPath = ['spec', 'endpoint', 'port']

/**
 * Every API server listens on this port of its own machine, independent of the port of the
 * endpoint.
 */
const apiServerPort = 6443

const ownerOf = (cluster: Cluster, address = cluster.endpoint.address): MachineSpec | undefined =>
  cluster.machines.find((machine) => machine.address === address)

const alsoPath: FieldPath = ['spec', 'endpoint', 'also']

/** Every address that leads to the API, with its field. */
const addressesIn = ({ endpoint }: Cluster): { address: string; path: FieldPath }[] => [
  { address: endpoint.address, path: addressPath },
  ...(endpoint.also ?? []).map(({ address }, i) => ({ address, path: [...alsoPath, i] })),
]

const isInside = (address: string, subnet: string): boolean => {
  const [n, block] = [parseAddress(address), parseCidr(subnet)]
  return n !== undefined && block !== undefined && within(n, block)
}

export const endpointAddress: Rule = ({ cluster, wire }) =>
  addressesIn(cluster).flatMap(({ address, path }): Finding[] => {
    if (path === addressPath && wire.spec.endpoint.address === undefined) return []

    const [field, n] = [pathText(path), parseAddress(address)]
    const fields = address.includes(':') && endpointFields(address)
    const fault = fields
      ? ` (write ${fields})`
      : addressFault(address) ||
        (/[a-z]/i.test(address) ? ' (a DNS name belongs in spec.endpoint.name)' : '')

    if (n === undefined) {
      return [wrong('invalid-address', path, { field, found: address, why: fault })]
    }

    const subnet = cluster.network.machineSubnet
    const why = unusable(n, subnet)
    return why ? [wrong('unusable-address', path, { field, address, why, subnet })] : []
  })

export const withoutAddress =
  "If you have none, set spec.balancer to node-local and use a control plane's address"

/** The endpoint can be a machine's own address only with node-local balancers. */
export const endpointIsNoMachine: Rule = ({ cluster }) => {
  if (cluster.balancer === 'node-local') return []

  const what =
    cluster.balancer === 'external'
      ? 'write the address of your load balancer'
      : `choose a free address in ${cluster.network.machineSubnet}`

  return addressesIn(cluster).flatMap(({ address, path }) => {
    const owner = ownerOf(cluster, address)
    const otherwise = path === addressPath ? `. ${withoutAddress}` : ''
    return owner
      ? [
          wrong('endpoint-is-machine-address', path, {
            address,
            machine: owner.name,
            what: what + otherwise,
          }),
        ]
      : []
  })
}

export const virtualIpInSubnet: Rule = (subject) => {
  const { cluster } = subject
  const subnet = cluster.network.machineSubnet
  if (!hasVirtualIp(cluster) || cluster.network.zoneSubnets || !parseCidr(subnet)) return []

  return addressesIn(cluster).flatMap(({ address, path }) => {
    const n = parseAddress(address)
    if (n === undefined || unusable(n, subnet) || isInside(address, subnet)) return []
    // If the address is in the pod or Service subnet, another rule reports that.
    if (
      isInside(address, cluster.network.podSubnet) ||
      isInside(address, cluster.network.serviceSubnet)
    ) {
      return []
    }

    return [
      wrong('virtual-ip-outside-subnet', path, { address, subnet, derived: derivedHint(subject) }),
    ]
  })
}

/** Balancers with the same router id agree on one holder, so every virtual IP needs its own. */
export const entriesDiffer: Rule = ({ cluster }) => {
  const entries = entriesOf(cluster)
  return entries.flatMap((entry, i): Finding[] => {
    const found = (why: string, what: string): Finding[] => [
      wrong('endpoint-entries-conflict', [...alsoPath, i - 1], {
        address: entry.address,
        why,
        what,
      }),
    ]

    const before = entries.slice(0, i)
    if (before.some((other) => sameEntry(entry, other))) {
      return found('is listed twice', 'remove it from spec.endpoint.also')
    }

    const twin = before.find(
      (other) => other.virtualRouterId === entry.virtualRouterId && other.address !== entry.address,
    )
    if (!twin || !usesRouterIds(cluster)) return []

    return found(
      `has the VRRP router ID ${entry.virtualRouterId} of ${twin.address}`,
      'set its virtualRouterId to a free number from 1 to 255',
    )
  })
}

/**
 * If the address is in the machine subnet, the subnets are wrong, not the endpoint. disjointSubnets
 * reports that.
 */
export const endpointOutsidePods: Rule = ({ cluster: { network }, cluster }) =>
  addressesIn(cluster).flatMap(({ address, path }) => {
    const field = (['podSubnet', 'serviceSubnet'] as const).find((one) =>
      isInside(address, network[one]),
    )
    if (!field || isInside(address, network.machineSubnet)) return []

    return [
      wrong('endpoint-inside-cluster-subnet', path, {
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
  const owner = ownerOf(cluster)
  if (!owner) {
    // The load balancer of a cloud has its address in the subnet of a zone.
    const nobody = !cluster.network.zoneSubnets && isInside(address, cluster.network.machineSubnet)
    return nobody ? [wrong('virtual-ip-without-balancer', addressPath, { address, example })] : []
  }

  if (!owner.roles.includes('control-plane')) {
    const why = `${owner.name} is not a control plane`
    return [
      wrong('endpoint-without-api-server', addressPath, {
        address,
        port,
        why,
        meant: `the address of a control plane, ${example}`,
      }),
    ]
  }

  if (port !== apiServerPort) {
    const why = `the API server of ${owner.name} listens on port ${apiServerPort}`
    return [
      wrong('endpoint-without-api-server', portPath, {
        address,
        port,
        why,
        meant: `port ${apiServerPort}, or remove the field`,
      }),
    ]
  }

  return controlPlanes(cluster).length > 1
    ? [doubtful('endpoint-depends-on-one-machine', addressPath, { machine: owner.name })]
    : []
}

/**
 * Every node has this address on its loopback interface, so it cannot reach another machine there.
 */
export const nodeLocalAddressFree: Rule = ({ cluster, wire }) => {
  if (cluster.balancer !== 'node-local' || wire.spec.controlPlane?.hosted) return []

  const taken = (path: FieldPath, value: string): Finding =>
    wrong('node-proxy-address-taken', path, {
      field: pathText(path),
      value,
      address: nodeLocalAddress,
    })

  if (cluster.endpoint.address === nodeLocalAddress) return [taken(addressPath, nodeLocalAddress)]

  return (['machineSubnet', 'podSubnet', 'serviceSubnet'] as const)
    .filter((field) => isInside(nodeLocalAddress, cluster.network[field]))
    .slice(0, 1)
    .map((field) => taken(['spec', 'network', field], cluster.network[field]))
}

/**
 * Programs that listen on all addresses of a machine with a proxy, and therefore on the virtual IP.
 */
const takenOn = (machine: MachineSpec): [number, string][] => {
  const node = machine.roles.includes('control-plane') || machine.roles.includes('worker')
  return [
    [machine.ssh?.port ?? 22, 'sshd'],
    ...(node ? ([[10_250, 'kubelet'], [10_256, 'kube-proxy']] as [number, string][]) : []), // biome-ignore format: pairs
  ]
}

export const endpointPortFree: Rule = ({ cluster }) => {
  if (!hasVirtualIp(cluster)) return []

  const machines = cluster.machines.filter((machine) => machine.roles.includes('balancer'))
  const found = entriesOf(cluster).flatMap(({ port }, i): Finding[] => {
    const [taken] = machines.flatMap((machine) =>
      takenOn(machine).flatMap(([one, by]) =>
        one === port ? [{ machine: machine.name, by }] : [],
      ),
    )

    return taken
      ? [
          wrong('endpoint-port-taken', i === 0 ? portPath : [...alsoPath, i - 1], {
            port,
            ...taken,
          }),
        ]
      : []
  })

  // Other entries have the port of the endpoint by default.
  return found.slice(0, 1)
}
