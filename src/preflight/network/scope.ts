// Decides what to test between which hosts, and with which addresses. A "need" is something that
// the cluster file requires of the network.

import {
  formatAddress,
  getAddressAt,
  isInRange,
  parseAddress,
  parseCidr,
  parsePool,
  type Range,
} from '../../base/ipv4.js'
import { getNodePodCidr } from '../../config/pod-cidr.js'
import { getNetworkMtu, usesVxlan } from '../../features/pod-network/model.js'
import {
  type ApiAddress,
  balancers,
  type Cluster,
  hasVirtualIp,
  isRouted,
  listApiEndpointAddresses,
  listApiEndpoints,
  type MachineSpec,
  nodes,
  workers,
} from '../../model/cluster.js'
import type { Path } from './probes.js'

export interface Situation {
  cluster: Cluster
  /** The running spec and those of unfinished changes. Empty if the cluster has never served. */
  running: readonly Cluster[]
  /** The hosts that respond and belong to no cluster. */
  newHosts: ReadonlySet<string>
  /** The hosts that respond and belong to this cluster. */
  members: ReadonlySet<string>
  /** A host belongs to an unknown cluster, which may use any address of the file. */
  hasForeignHosts?: boolean
}

export type Need = 'pod-addresses' | 'tunnel' | 'packet-size' | 'virtual-ip' | 'pool'

/** An address that hosts take in addition to their own. */
export interface AdditionalAddress {
  need: 'virtual-ip' | 'pool'
  address: string
  port: number
  holders: MachineSpec[]
  /** From a client to each holder. Empty if the address may be in use. */
  paths: Path[]
}

export interface Scope {
  nodes: MachineSpec[]
  paths: Path[]
  addresses: AdditionalAddress[]
}

/** The most likely port of a Service with an address of the pool. */
const httpsPort = 443

const listPools = ({ loadBalancer }: Cluster): Range[] =>
  (loadBalancer?.addressPool ?? []).flatMap((pool) => parsePool(pool) ?? [])

const usesAddress = (spec: Cluster, address: string): boolean =>
  listApiEndpointAddresses(spec).includes(address) ||
  spec.machines.some((machine) => machine.address === address) ||
  listPools(spec).some((pool) => isInRange(parseAddress(address) ?? 0, pool))

/** Whether the running cluster does not have this need of the pod network yet. */
export const isNewNeed = ({ cluster, running }: Situation, need: Need): boolean =>
  !running
    .filter(isRouted)
    .some((spec) =>
      need === 'packet-size'
        ? getNetworkMtu(spec) >= getNetworkMtu(cluster)
        : usesVxlan(spec) === usesVxlan(cluster),
    )

export const isNewAddress = ({ running }: Situation, address: string): boolean =>
  !running.some((spec) => usesAddress(spec, address))

/** False for a reinstalled host, whose place in the network the cluster already lives with. */
export const isJoining = ({ running, newHosts }: Situation, host: MachineSpec): boolean =>
  newHosts.has(host.name) &&
  !running.some(({ machines }) => machines.some(({ address }) => address === host.address))

/** Undefined if the node's subnet may be in use. Another plugin can use all of the pod subnet. */
export const findUnusedPodAddress = (
  situation: Situation,
  node: MachineSpec,
): string | undefined =>
  isJoining(situation, node) && situation.running.every(isRouted)
    ? getAddressAt(getNodePodCidr(situation.cluster, node), -2)
    : undefined

/**
 * A change of the network concerns all hosts. Otherwise, two members are enough as peers of the new
 * hosts, and show what the cluster already lives with.
 */
const selectHosts = (
  { running, newHosts, members }: Situation,
  candidates: readonly MachineSpec[],
  isNew: boolean,
): MachineSpec[] => {
  const existing = candidates.filter(({ name }) => members.has(name))
  const added = candidates.filter(({ name }) => newHosts.has(name))
  if (isNew && running.length > 0) return [...existing, ...added]

  return added.length > 0 ? [...existing.slice(0, 2), ...added] : []
}

/** Each host sends once and receives once. */
const connectInRing = (hosts: readonly MachineSpec[]): Path[] =>
  hosts.flatMap((to, i) => {
    const from = hosts.at(i - 1)
    return from && from !== to ? [{ from, to }] : []
  })

/** One address of each pool. The owner routes a pool outside the machine subnet in another way. */
const samplePools = (cluster: Cluster): string[] => {
  const subnet = parseCidr(cluster.network.machineSubnet)

  return listPools(cluster)
    .map(({ first, last }) => Math.ceil((first + last) / 2))
    .filter((address) => subnet !== undefined && isInRange(address, subnet))
    .map(formatAddress)
}

const planAddress = (
  situation: Situation,
  need: AdditionalAddress['need'],
  candidates: readonly ApiAddress[],
): AdditionalAddress[] => {
  const { cluster, running, members } = situation
  const added = candidates.find(({ address }) => isNewAddress(situation, address))
  const sample = added ?? candidates[0]
  const role = need === 'pool' ? workers(cluster) : balancers(cluster)
  const holders = selectHosts(situation, role, added !== undefined)
  if (!sample || holders.length === 0) return []

  // After an interrupted first apply, members may have any address of the file.
  const isPartlyBuilt = running.length === 0 && members.size > 0
  const isUnused = added !== undefined && !isPartlyBuilt

  const others = selectHosts(situation, cluster.machines, true).filter(
    (host) => !holders.includes(host),
  )
  const ring = connectInRing(holders.length > 1 ? holders : [...holders, ...others.slice(0, 1)])
  const paths = isUnused ? ring.filter(({ to }) => holders.includes(to)) : []

  return [{ need, address: sample.address, port: sample.port, holders, paths }]
}

/** The number of paths is linear in the number of hosts. Undefined if there is nothing to test. */
export const planScope = (situation: Situation): Scope | undefined => {
  const { cluster } = situation
  const isChanged = isNewNeed(situation, 'tunnel') || isNewNeed(situation, 'packet-size')
  const testedNodes = isRouted(cluster) ? selectHosts(situation, nodes(cluster), isChanged) : []

  const virtualIps = hasVirtualIp(cluster) ? listApiEndpoints(cluster) : []
  const poolAddresses = samplePools(cluster).map((address) => ({ address, port: httpsPort }))
  const addresses = [
    ...planAddress(situation, 'virtual-ip', virtualIps),
    ...planAddress(situation, 'pool', poolAddresses),
  ]
  if (testedNodes.length === 0 && addresses.length === 0) return undefined

  return { nodes: testedNodes, paths: connectInRing(testedNodes), addresses }
}
