import { overlaps, parseAddress, parseCidr, parsePool, within } from '../../base/ipv4.js'
import { defaults } from '../../config/defaults.js'
import { doubtful, type FieldPath, type Finding, wrong } from '../../config/finding.js'
import { validateTogether } from '../../config/neighbours.js'
import { parsePortRange } from '../../config/port-range.js'
import { listed, machinePath, type Rule } from '../../config/rules/rule.js'
import {
  type Cluster,
  controlPlanes,
  etcdMachines,
  type Hosted,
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
const portsOfNodes: readonly (readonly [number, string])[] = [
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
  if (!range) return [wrong('invalid-port-range', path, { found: text })]

  const inside = portsOfNodes.filter(([port]) => port >= range.first && port <= range.last)
  if (inside.length === 0) return []

  return [
    doubtful('node-port-range-holds-used-ports', path, {
      range: text,
      ports: listed(inside.map(([port, who]) => `${port} (${who})`)),
    }),
  ]
}

/** Roles that a hosted control plane cannot have, and the only balancer that it supports. */
export const hostedMembers: Rule = ({ cluster, wire }): Finding[] => {
  if (!wire.spec.controlPlane?.hosted) return []

  const roles = cluster.machines.flatMap((machine, i) =>
    machine.roles.flatMap((role, j) =>
      role === 'control-plane' || role === 'balancer'
        ? [
            wrong('role-unused-when-hosted', machinePath(i, 'roles', j), {
              name: machine.name,
              role,
            }),
          ]
        : [],
    ),
  )

  const balancer =
    cluster.balancer === 'node-local'
      ? []
      : [
          wrong('balancer-unsupported-when-hosted', ['spec', 'balancer'], {
            found: cluster.balancer,
          }),
        ]

  const also = cluster.endpoint.also
    ? [wrong('endpoint-fixed-when-hosted', ['spec', 'endpoint', 'also'])]
    : []
  return [...balancer, ...also, ...roles]
}

const poolHolds = (host: Cluster, address: string): boolean => {
  const n = parseAddress(address)
  return (host.loadBalancer?.addressPool ?? []).some((text) => {
    const range = parsePool(text)
    return n !== undefined && range !== undefined && within(n, range)
  })
}

export const hostedService: Rule = ({ cluster: { hosted }, wire }): Finding[] => {
  const written = wire.spec.controlPlane?.hosted?.service ?? {}
  const kind = written.type ?? 'NodePort'
  if (kind === 'NodePort' && written.address !== undefined) {
    return [
      wrong('field-of-other-service-type', hostedPath('service', 'address'), {
        field: 'address',
        kind,
        wanted: 'port',
      }),
    ]
  }

  if (kind === 'LoadBalancer' && written.port !== undefined) {
    return [
      wrong('field-of-other-service-type', hostedPath('service', 'port'), {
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

    const path = written.port === undefined ? hostedPath('cluster') : hostedPath('service', 'port')
    return [
      wrong('node-port-out-of-range', path, { port: service.port, range: text, host: host.name }),
    ]
  }

  if (poolHolds(host, service.address)) return []

  const why =
    service.address === ''
      ? 'the file does not set an address'
      : host.loadBalancer
        ? `${service.address} is not in ${host.loadBalancer.addressPool.join(', ')}`
        : `${host.name} has no spec.loadBalancer`

  return [
    {
      ...wrong('service-address-outside-pool', hostedPath('service'), { host: host.name, why }),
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
  const owner = [...machines, ...hosted.host.machines].find((m) => m.address === endpoint.address)
  const pooled = poolHolds(hosted.host, endpoint.address)
  const whose = owner?.name ?? (pooled ? `the pool of ${hosted.host.name}` : undefined)

  return whose === undefined
    ? []
    : [
        wrong('hosted-endpoint-taken', path, {
          address: endpoint.address,
          whose,
          subnet: network.machineSubnet,
        }),
      ]
}

const meet = (a: string, b: string): boolean => {
  const [one, two] = [parseCidr(a), parseCidr(b)]
  return one !== undefined && two !== undefined && overlaps(one, two)
}

/** Both clusters share the network of the machines, and their machines need different names. */
export const hostedNetwork: Rule = ({ cluster }): Finding[] => {
  const { hosted } = cluster
  if (!hosted) return []

  const { host } = hosted
  const here = (one: Cluster): boolean => one.machines.every((machine) => machine.ssh === undefined)
  const names = cluster.machines.flatMap((machine, i) =>
    host.machines.some((candidate) => candidate.name === machine.name)
      ? [
          wrong('machine-name-used-by-host-cluster', machinePath(i, 'name'), {
            name: machine.name,
            host: host.name,
          }),
        ]
      : [],
  )

  const services = meet(cluster.network.serviceSubnet, host.network.serviceSubnet)
    ? [
        wrong('service-subnet-overlaps-host-cluster', ['spec', 'network', 'serviceSubnet'], {
          subnet: cluster.network.serviceSubnet,
          otherSubnet: host.network.serviceSubnet,
          host: host.name,
        }),
      ]
    : []

  // Conflicts in the host cluster's own file are reported here too, because this file chose the
  // host cluster.
  const together = validateTogether([host, cluster]).map((one) =>
    one.cluster === 1 ? one : { ...one, path: hostedPath('cluster') },
  )

  const apart =
    here(cluster) !== here(host)
      ? [
          wrong('host-cluster-unsuitable', hostedPath('cluster'), {
            host: host.name,
            why: 'one runs in a lab on this computer, the other on existing hosts',
          }),
        ]
      : here(cluster) && cluster.network.machineSubnet !== host.network.machineSubnet
        ? [
            wrong('host-cluster-unsuitable', hostedPath('cluster'), {
              host: host.name,
              why: `the machines are in ${cluster.network.machineSubnet} and ${host.network.machineSubnet}`,
            }),
          ]
        : []

  return [...apart, ...names, ...services, ...together]
}

/**
 * Weaknesses that the hosted cluster inherits from a host cluster that is not highly available
 * itself.
 */
const weaknesses = (hosted: Hosted): string[] => {
  const { host } = hosted
  const count = nodes(host).length
  const zones = new Set(nodes(host).flatMap((node) => (node.zone ? [node.zone] : [])))

  return [
    ...(controlPlanes(host).length < 2 ? ['one control plane'] : []),
    ...(!host.etcd.external && etcdMachines(host).length < 3
      ? [etcdMachines(host).length === 2 ? 'two etcd members' : 'one etcd member']
      : []),
    ...(hostedReplicas(hosted) < hosted.replicas
      ? [`${count === 1 ? 'one node' : `${count} nodes`} for ${hosted.replicas} replicas`]
      : []),
    ...(hosted.replicas < 2 ? ['a single replica'] : []),
    ...(zones.size === 1 ? ['a single zone'] : []),
  ]
}

export const hostIsAvailable: Rule = ({ cluster: { hosted, machines } }) => {
  if (!hosted) return []

  const weak = weaknesses(hosted)
  if (
    machines.some((machine) => machine.zone) &&
    !hosted.host.machines.some((machine) => machine.zone)
  ) {
    weak.push('no zones')
  }

  return weak.length === 0
    ? []
    : [
        doubtful('host-cluster-not-highly-available', hostedPath('cluster'), {
          host: hosted.host.name,
          what: listed(weak),
        }),
      ]
}
