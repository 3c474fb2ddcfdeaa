// Finds conflicts between the cluster files of several clusters that share one network.

import {
  isInRange,
  parseAddress,
  parsePool,
  rangesOverlap,
  subnetsOverlapIfValid,
} from '../base/ipv4.js'
import { usesVxlan } from '../features/pod-network/model.js'
import { type Cluster, listApiEndpointAddresses, listApiEndpoints } from '../model/cluster.js'
import { problemCodes } from '../model/problem-codes.js'
import { usesRouterIds } from '../virtual-ip/managers.js'
import { errorAt, type FieldPath, type Finding } from './finding.js'
import { machinePath } from './rules/rule.js'

/** A finding about one of several clusters. */
export interface SharedFinding extends Finding {
  /** Index of the cluster whose file contains the problem. */
  cluster: number
}

const namePath: FieldPath = ['metadata', 'name']
const endpointPath: FieldPath = ['spec', 'endpoint', 'address']
const routerIdPath: FieldPath = ['spec', 'virtualRouterId']
const podSubnetPath: FieldPath = ['spec', 'network', 'podSubnet']
const etcdPrefixPath: FieldPath = ['spec', 'etcd', 'external', 'prefix']

/**
 * Whether pod addresses are visible on the machine network. A user's own network plugin may
 * encapsulate them.
 */
const routesPods = (cluster: Cluster): boolean =>
  cluster.network.plugin.kind === 'routed' && !usesVxlan(cluster)

const findSharedMachines = (cluster: Cluster, other: Cluster): Finding[] =>
  cluster.machines.flatMap((machine, i) => {
    const duplicate = other.machines.find((candidate) => candidate.address === machine.address)
    const data = {
      name: machine.name,
      address: machine.address,
      otherName: duplicate?.name ?? '',
      other: other.name,
    }

    return duplicate ? [errorAt('shared-machine', machinePath(i, 'address'), data)] : []
  })

const findPoolConflicts = (cluster: Cluster, other: Cluster): Finding[] =>
  (cluster.loadBalancer?.addressPool ?? []).flatMap((text, i): Finding[] => {
    const path: FieldPath = ['spec', 'loadBalancer', 'addressPool', i]
    const range = parsePool(text)
    if (!range) return []

    const addresses: [string, string][] = [
      ...listApiEndpointAddresses(other).map((address): [string, string] => [
        'the endpoint',
        address,
      ]),
      ...other.machines.map((machine): [string, string] => [machine.name, machine.address]),
    ]
    const usedAddress = addresses.find(([, address]) => {
      const ip = parseAddress(address)
      return ip !== undefined && isInRange(ip, range)
    })

    const reportConflict = (user: string, address: string): Finding[] => [
      errorAt('pool-holds-other-cluster-address', path, {
        pool: text,
        what: user,
        address,
        other: other.name,
      }),
    ]
    if (usedAddress) return reportConflict(...usedAddress)

    const overlappingPool = other.loadBalancer?.addressPool.find((pool) => {
      const otherRange = parsePool(pool)
      return otherRange && rangesOverlap(otherRange, range)
    })

    return overlappingPool === undefined ? [] : reportConflict('the pool', overlappingPool)
  })

/** Two hosted clusters on one host cluster with the same port or address. */
const findSharedService = (
  { hosted }: Cluster,
  { name: otherName, hosted: other }: Cluster,
): Finding[] => {
  if (!hosted || hosted.host.name !== other?.host.name) return []

  const [exposure, otherExposure] = [hosted.service, other.service].map((service) =>
    service.type === 'NodePort' ? `port ${service.port}` : service.address,
  )
  if (exposure !== otherExposure) return []

  return [
    {
      ...errorAt('hosted-service-taken', ['spec', 'controlPlane', 'hosted', 'service'], {
        used: exposure ?? '',
        other: otherName,
        host: hosted.host.name,
      }),
      atKey: true,
    },
  ]
}

const findSharedEtcdPrefix = (cluster: Cluster, other: Cluster): Finding[] => {
  const etcd = cluster.etcd.external
  const otherEtcd = other.etcd.external
  const sharesEtcd = etcd?.endpoints.some((url) => otherEtcd?.endpoints.includes(url))
  const prefix = etcd?.prefix ?? '/registry'
  if (!sharesEtcd || prefix !== (otherEtcd?.prefix ?? '/registry')) return []

  const data = { other: other.name, prefix, name: cluster.name }
  return [{ ...errorAt('shared-etcd-prefix', etcdPrefixPath, data), atKey: true }]
}

const findConflicts = (cluster: Cluster, other: Cluster): Finding[] => {
  const findings: Finding[] = []
  if (cluster.name === other.name) {
    findings.push(errorAt('shared-cluster-name', namePath, { name: cluster.name }))
  }

  const address = listApiEndpointAddresses(cluster).find((candidate) =>
    listApiEndpointAddresses(other).includes(candidate),
  )
  if (address && cluster.balancer !== 'external') {
    findings.push(errorAt('shared-endpoint', endpointPath, { address, other: other.name }))
  }

  const otherRouterIds = listApiEndpoints(other).map((entry) => entry.virtualRouterId)
  const id = listApiEndpoints(cluster)
    .map((entry) => entry.virtualRouterId)
    .find((routerId) => otherRouterIds.includes(routerId))
  if (usesRouterIds(cluster) && usesRouterIds(other) && id) {
    findings.push(errorAt('shared-router-id', routerIdPath, { id, other: other.name }))
  }

  const subnet = cluster.network.podSubnet
  const otherSubnet = other.network.podSubnet
  if (routesPods(cluster) && routesPods(other) && subnetsOverlapIfValid(subnet, otherSubnet)) {
    findings.push(
      errorAt('shared-pod-subnet', podSubnetPath, { subnet, otherSubnet, other: other.name }),
    )
  }

  return [
    ...findings,
    ...findSharedMachines(cluster, other),
    ...findSharedService(cluster, other),
    ...findPoolConflicts(cluster, other),
    ...findSharedEtcdPrefix(cluster, other),
  ]
}

/**
 * Checks rules between clusters on one network: addresses, router ids, pods, pools, a shared etcd.
 * A conflict is reported for the later cluster, except if a pool of the earlier one contains an
 * address of the later one.
 */
export const validateTogether = (clusters: readonly Cluster[]): SharedFinding[] =>
  clusters.flatMap((cluster, i) =>
    clusters.slice(0, i).flatMap((other, j) => {
      const conflicts = findConflicts(cluster, other)
      const hasPoolConflict = conflicts.some(
        ({ problem }) => problem.code === problemCodes['pool-holds-other-cluster-address'],
      )
      const reverseConflicts = hasPoolConflict ? [] : findPoolConflicts(other, cluster)

      return [
        ...conflicts.map((finding) => ({ ...finding, cluster: i })),
        ...reverseConflicts.map((finding) => ({ ...finding, cluster: j })),
      ]
    }),
  )
