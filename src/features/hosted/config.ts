// Cluster file validation for the node port range, and for a hosted control plane: one that runs as
// pods in another cluster (`host`).

import { isInPool, subnetsOverlapIfValid } from '../../base/ipv4.js'
import { joinNames } from '../../base/join-names.js'
import { defaults } from '../../config/defaults.js'
import { errorAt, type FieldPath, type Finding, warningAt } from '../../config/finding.js'
import { validateTogether } from '../../config/neighbours.js'
import { parsePortRange } from '../../config/port-range.js'
import { machinePath, type Rule } from '../../config/rules/rule.js'
import {
  type Cluster,
  controlPlanes,
  etcdMachines,
  type HostedControlPlane,
  hostedReplicas,
  nodes,
} from '../../model/cluster.js'

const hostedPath = (...rest: readonly (string | number)[]): FieldPath => [
  'spec',
  'controlPlane',
  'hosted',
  ...rest,
]

/**
 * Ports that node components use on all addresses. A NodePort Service with such a port would break
 * them.
 */
const nodeComponentPorts: readonly (readonly [number, string])[] = [
  [22, 'sshd'],
  [2379, 'etcd'],
  [2380, 'etcd'],
  [6443, 'the API server'],
  [10_250, 'kubelet'],
  [10_256, 'kube-proxy'],
]

export const nodePorts: Rule = ({ cluster }) => {
  const text = cluster.network.nodePortRange
  if (text === undefined) return []

  const path: FieldPath = ['spec', 'network', 'nodePortRange']
  const range = parsePortRange(text)
  if (!range) return [errorAt('invalid-port-range', path, { found: text })]

  const conflicts = nodeComponentPorts.filter(([port]) => port >= range.first && port <= range.last)
  if (conflicts.length === 0) return []

  return [
    warningAt('node-port-range-holds-used-ports', path, {
      range: text,
      ports: joinNames(conflicts.map(([port, component]) => `${port} (${component})`)),
    }),
  ]
}

/** Roles that a hosted control plane cannot have, and the only balancer that it supports. */
export const hostedMembers: Rule = ({ cluster, wire }): Finding[] => {
  if (!wire.spec.controlPlane?.hosted) return []

  const roleFindings = cluster.machines.flatMap((machine, i) =>
    machine.roles.flatMap((role, j) =>
      role === 'control-plane' || role === 'balancer'
        ? [
            errorAt('role-unused-when-hosted', machinePath(i, 'roles', j), {
              name: machine.name,
              role,
            }),
          ]
        : [],
    ),
  )

  const balancerFindings =
    cluster.balancer === 'node-local'
      ? []
      : [
          errorAt('balancer-unsupported-when-hosted', ['spec', 'balancer'], {
            found: cluster.balancer,
          }),
        ]

  const endpointFindings = cluster.endpoint.also
    ? [errorAt('endpoint-fixed-when-hosted', ['spec', 'endpoint', 'also'])]
    : []
  return [...balancerFindings, ...endpointFindings, ...roleFindings]
}

const isInAddressPool = (host: Cluster, address: string): boolean =>
  (host.loadBalancer?.addressPool ?? []).some((pool) => isInPool(address, pool))

const explainAddressOutsidePool = (host: Cluster, address: string): string => {
  if (address === '') return 'the file does not set an address'
  if (!host.loadBalancer) return `${host.name} has no spec.loadBalancer`
  return `${address} is not in ${host.loadBalancer.addressPool.join(', ')}`
}

/** The host cluster must be able to assign the node port or address of the API server Service. */
export const hostedService: Rule = ({ cluster: { hosted }, wire }): Finding[] => {
  const serviceSpec = wire.spec.controlPlane?.hosted?.service ?? {}
  const kind = serviceSpec.type ?? 'NodePort'
  if (kind === 'NodePort' && serviceSpec.address !== undefined) {
    return [
      errorAt('field-of-other-service-type', hostedPath('service', 'address'), {
        field: 'address',
        kind,
        wanted: 'port',
      }),
    ]
  }

  if (kind === 'LoadBalancer' && serviceSpec.port !== undefined) {
    return [
      errorAt('field-of-other-service-type', hostedPath('service', 'port'), {
        field: 'port',
        kind,
        wanted: 'address',
      }),
    ]
  }

  if (!hosted) return []

  const { host, service } = hosted
  if (service.type === 'NodePort') {
    const text = host.network.nodePortRange ?? defaults.nodePortRange
    const range = parsePortRange(text)
    if (!range || (service.port >= range.first && service.port <= range.last)) return []

    const path =
      serviceSpec.port === undefined ? hostedPath('cluster') : hostedPath('service', 'port')
    return [
      errorAt('node-port-out-of-range', path, { port: service.port, range: text, host: host.name }),
    ]
  }

  if (isInAddressPool(host, service.address)) return []

  const reason = explainAddressOutsidePool(host, service.address)
  return [
    {
      ...errorAt('service-address-outside-pool', hostedPath('service'), {
        host: host.name,
        why: reason,
      }),
      atKey: true,
    },
  ]
}

/**
 * The endpoint is on the loopback interface of every node of this cluster, so no other machine may
 * have it.
 */
export const endpointIsFree: Rule = ({ cluster: { hosted, machines, endpoint, network } }) => {
  if (!hosted) return []

  const path: FieldPath = ['spec', 'endpoint', 'address']
  const owner = [...machines, ...hosted.host.machines].find(
    (machine) => machine.address === endpoint.address,
  )
  const isPooled = isInAddressPool(hosted.host, endpoint.address)
  const usedBy = owner?.name ?? (isPooled ? `the pool of ${hosted.host.name}` : undefined)

  return usedBy === undefined
    ? []
    : [
        errorAt('hosted-endpoint-taken', path, {
          address: endpoint.address,
          whose: usedBy,
          subnet: network.machineSubnet,
        }),
      ]
}

const runsInLab = (cluster: Cluster): boolean =>
  cluster.machines.every((machine) => machine.ssh === undefined)

/** Both clusters must use the same provider, and two labs must use the same machine subnet. */
const validateColocation = (cluster: Cluster, host: Cluster): Finding[] => {
  const reject = (reason: string): Finding[] => [
    errorAt('host-cluster-unsuitable', hostedPath('cluster'), { host: host.name, why: reason }),
  ]

  if (runsInLab(cluster) !== runsInLab(host)) {
    return reject('one runs in a lab on this computer, the other on existing hosts')
  }

  const subnet = cluster.network.machineSubnet
  const hostSubnet = host.network.machineSubnet
  if (runsInLab(cluster) && subnet !== hostSubnet) {
    return reject(`the machines are in ${subnet} and ${hostSubnet}`)
  }

  return []
}

/** Both clusters share the machine network, and their machines need different names. */
export const hostedNetwork: Rule = ({ cluster }): Finding[] => {
  const { hosted } = cluster
  if (!hosted) return []

  const { host } = hosted
  const nameFindings = cluster.machines.flatMap((machine, i) =>
    host.machines.some((candidate) => candidate.name === machine.name)
      ? [
          errorAt('machine-name-used-by-host-cluster', machinePath(i, 'name'), {
            name: machine.name,
            host: host.name,
          }),
        ]
      : [],
  )

  const subnetFindings = subnetsOverlapIfValid(
    cluster.network.serviceSubnet,
    host.network.serviceSubnet,
  )
    ? [
        errorAt('service-subnet-overlaps-host-cluster', ['spec', 'network', 'serviceSubnet'], {
          subnet: cluster.network.serviceSubnet,
          otherSubnet: host.network.serviceSubnet,
          host: host.name,
        }),
      ]
    : []

  // `finding.cluster` indexes the list, so 1 is this cluster. Conflicts in the host cluster's own
  // file are reported too, at the field that chose the host cluster.
  const sharedFindings = validateTogether([host, cluster]).map((finding) =>
    finding.cluster === 1 ? finding : { ...finding, path: hostedPath('cluster') },
  )

  return [
    ...validateColocation(cluster, host),
    ...nameFindings,
    ...subnetFindings,
    ...sharedFindings,
  ]
}

/**
 * Weaknesses that the hosted cluster inherits from a host cluster that is not highly available
 * itself.
 */
const listWeaknesses = (hosted: HostedControlPlane): string[] => {
  const { host } = hosted
  const count = nodes(host).length
  const zones = new Set(nodes(host).flatMap((node) => (node.zone ? [node.zone] : [])))

  const descriptions: string[] = []
  if (controlPlanes(host).length < 2) descriptions.push('one control plane')
  if (!host.etcd.external && etcdMachines(host).length < 3) {
    descriptions.push(etcdMachines(host).length === 2 ? 'two etcd members' : 'one etcd member')
  }

  if (hostedReplicas(hosted) < hosted.replicas) {
    const nodeCount = count === 1 ? 'one node' : `${count} nodes`
    descriptions.push(`${nodeCount} for ${hosted.replicas} replicas`)
  }

  if (hosted.replicas < 2) descriptions.push('a single replica')
  if (zones.size === 1) descriptions.push('a single zone')

  return descriptions
}

export const hostIsAvailable: Rule = ({ cluster: { hosted, machines } }) => {
  if (!hosted) return []

  const hostWeaknesses = listWeaknesses(hosted)
  if (
    machines.some((machine) => machine.zone) &&
    !hosted.host.machines.some((machine) => machine.zone)
  ) {
    hostWeaknesses.push('no zones')
  }

  return hostWeaknesses.length === 0
    ? []
    : [
        warningAt('host-cluster-not-highly-available', hostedPath('cluster'), {
          host: hosted.host.name,
          what: joinNames(hostWeaknesses),
        }),
      ]
}
