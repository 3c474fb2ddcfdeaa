// Tests the needs of a cluster file on the network, and returns those that are not clearly met.

import { getNetworkMtu, usesVxlan, vxlanPort } from '../../features/pod-network/model.js'
import type { MachineSpec } from '../../model/cluster.js'
import type { Prober } from './prober.js'
import {
  buildAddressProbes,
  buildPodProbes,
  buildSizeProbe,
  buildTunnelProbe,
  type Path,
  type Probe,
} from './probes.js'
import {
  type AdditionalAddress,
  findUnusedPodAddress,
  isNewNeed,
  type Need,
  type Scope,
  type Situation,
} from './scope.js'

export interface Obstacle {
  need: Need
  hosts: MachineSpec[]
  /** The evidence, as a clause. Undefined if the test was inconclusive. */
  reason?: string
  /** The largest packet that passes. */
  mtu?: number
  /** The additional address that was tested. */
  address?: string
}

/** Every IPv4 host accepts this size (RFC 791). */
const smallestMtu = 576
const sizesPerSearchStep = 32

const isBehindRouter = ({ interfaces }: Prober, host: MachineSpec, address: string): boolean =>
  interfaces.get(host.name)?.routes.get(address)?.isDirect === false

const forwards = ({ interfaces }: Prober, host: MachineSpec): boolean =>
  interfaces.get(host.name)?.forwards ?? true

/** `packets` names what the probes test. */
const findLosses = async (
  prober: Prober,
  need: Need,
  packets: string,
  probes: readonly Probe[],
): Promise<Obstacle[]> => {
  const outcomes = await prober.send(probes)

  return probes.flatMap(({ from, to }, i): Obstacle[] => {
    const hosts = [from, to]
    if (outcomes[i] === 'arrived') return []
    if (outcomes[i] === 'unknown') return [{ need, hosts }]

    return [{ need, hosts, reason: `${packets} do not get from ${from.name} to ${to.name}` }]
  })
}

const testPodAddresses = async (
  prober: Prober,
  situation: Situation,
  paths: readonly Path[],
): Promise<Obstacle[]> => {
  const need = 'pod-addresses'
  const isEdited = situation.running.length > 0 && isNewNeed(situation, need)
  const obstacles: Obstacle[] = []
  const probes: Probe[] = []

  for (const { from, to } of paths) {
    // The kernel accepts only a neighbour as the gateway of a route.
    if (isBehindRouter(prober, from, to.address) || isBehindRouter(prober, to, from.address)) {
      const reason = `${from.name} and ${to.name} are not on one link, as routes to pods require`
      obstacles.push({ need, hosts: [from, to], reason })
      continue
    }

    const [source, destination] = [from, to].map((node) => findUnusedPodAddress(situation, node))
    const isUntestable = !source && !destination
    if (isUntestable && isEdited) obstacles.push({ need, hosts: [from, to] })

    probes.push(...buildPodProbes({ from, to }, source, destination, forwards(prober, to)))
  }

  return [...obstacles, ...(await findLosses(prober, need, "packets with a pod's address", probes))]
}

const testPodTraffic = async (
  prober: Prober,
  situation: Situation,
  { paths }: Scope,
): Promise<Obstacle[]> => {
  const { cluster, running } = situation
  const testTunnels = (): Promise<Obstacle[]> =>
    findLosses(prober, 'tunnel', `packets to UDP port ${vxlanPort}`, paths.map(buildTunnelProbe))

  if (usesVxlan(cluster)) return testTunnels()

  const obstacles = await testPodAddresses(prober, situation, paths)
  const canUseVxlan = running.length === 0 && !cluster.hosted
  const needsVxlan = canUseVxlan && obstacles.some(({ reason }) => reason)
  return needsVxlan ? [...obstacles, ...(await testTunnels())] : obstacles
}

/** Undefined if a step is inconclusive. */
const searchPathMtu = async (
  prober: Prober,
  path: Path,
  lostBytes: number,
): Promise<number | undefined> => {
  let passing = smallestMtu
  let failing = lostBytes

  while (failing - passing > 1) {
    const step = Math.ceil((failing - passing) / sizesPerSearchStep)
    const sizes: number[] = []
    for (let bytes = passing + step; bytes < failing; bytes += step) sizes.push(bytes)

    const outcomes = await prober.send(sizes.map((bytes) => buildSizeProbe(path, bytes)))
    const largest = outcomes.lastIndexOf('arrived')
    if (outcomes[largest + 1] === 'unknown') return undefined

    passing = sizes[largest] ?? passing
    failing = sizes[largest + 1] ?? failing
  }

  return passing
}

const testPacketSize = async (
  prober: Prober,
  { cluster }: Situation,
  { nodes, paths }: Scope,
): Promise<Obstacle[]> => {
  const need = 'packet-size'
  const desiredMtu = getNetworkMtu(cluster)
  const getMtu = ({ name }: MachineSpec): number => prober.interfaces.get(name)?.mtu ?? desiredMtu

  const inspectInterface = (node: MachineSpec): Obstacle[] => {
    const mtu = getMtu(node)
    const reason = `the interface of ${node.name} has an MTU of ${mtu}, not ${desiredMtu}`
    return mtu < desiredMtu ? [{ need, hosts: [node], reason, mtu }] : []
  }

  const testPath = async (path: Path): Promise<Obstacle[]> => {
    const hosts = [path.from, path.to]
    const bytes = Math.min(desiredMtu, ...hosts.map(getMtu))
    const [outcome] = await prober.send([buildSizeProbe(path, bytes)])
    if (outcome === 'arrived') return []

    const mtu = outcome === 'lost' ? await searchPathMtu(prober, path, bytes) : undefined
    if (mtu === undefined) return [{ need, hosts }]

    const reason = `packets above ${mtu} bytes do not get from ${path.from.name} to ${path.to.name}`
    return [{ need, hosts, reason, mtu }]
  }

  return [...nodes.flatMap(inspectInterface), ...(await Promise.all(paths.map(testPath))).flat()]
}

/** Whether no machine on the link of `host` has the address. */
export type IsFree = (address: string, host: MachineSpec) => Promise<boolean>

const testAdditionalAddress = async (
  prober: Prober,
  { need, address, port, holders, paths }: AdditionalAddress,
  isFree: IsFree,
): Promise<Obstacle[]> => {
  const label = need === 'pool' ? `the pool's address ${address}` : `the virtual IP ${address}`

  // Holders announce the address with ARP, which no router forwards.
  const distantHolders = holders.filter((holder) => isBehindRouter(prober, holder, address))
  if (distantHolders.length > 0) {
    return distantHolders.map((holder) => {
      const reason = `${label} is not on the link of ${holder.name}`
      return { need, address, hosts: [holder], reason }
    })
  }

  const isOnLink = ({ name }: MachineSpec): boolean => {
    const own = prober.interfaces.get(name)
    const route = own?.routes.get(address)
    return route?.isDirect === true && route.interfaceName === own?.name
  }

  const [first] = paths
  if (!first) return []

  const isTestable = paths.every(({ from, to }) => isOnLink(from) && isOnLink(to))
  if (!isTestable || !(await isFree(address, first.to))) return [{ need, hosts: holders }]

  const probes = paths.flatMap((path) =>
    buildAddressProbes(path, { address, port }, forwards(prober, path.to)),
  )
  const losses = await findLosses(prober, need, `packets with ${label}`, probes)
  return losses.map((loss) => ({ ...loss, address }))
}

export const findObstacles = async (
  prober: Prober,
  situation: Situation,
  scope: Scope,
  isFree: IsFree,
): Promise<Obstacle[]> => {
  const obstacles = await Promise.all([
    testPodTraffic(prober, situation, scope),
    testPacketSize(prober, situation, scope),
    ...scope.addresses.map((address) => testAdditionalAddress(prober, address, isFree)),
  ])

  return obstacles.flat()
}
