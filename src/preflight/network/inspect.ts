import { fallBackTo } from '../../base/trace.js'
import type { Fleet } from '../../machine/fleet.js'
import { guestScript } from '../../machine/guest-script.js'
import type { MachineSpec } from '../../model/cluster.js'
import { guestFile } from '../../package.js'
import type { HostFacts } from '../facts.js'
import { testHostConnections } from '../gather.js'
import { type Hosts, hasOwnFirewall } from '../rules/cross-host.js'
import { evaluateObstacles, type NetworkVerdict } from './evaluate.js'
import { findObstacles, type IsFree, type Obstacle } from './measure.js'
import { withProber } from './prober.js'
import { planScope, type Scope, type Situation } from './scope.js'
import { findLargestPacket } from './working-fields.js'

/** The addresses whose routes matter on each host. */
const listRouteTargets = ({ nodes, paths, addresses }: Scope): Map<MachineSpec, string[]> => {
  const targets = new Map<MachineSpec, string[]>()
  const additional = addresses.map(({ address }) => address)
  const addTargets = (host: MachineSpec, ...peers: string[]): void => {
    targets.set(host, [...new Set([...(targets.get(host) ?? additional), ...peers])])
  }

  for (const host of [...nodes, ...addresses.flatMap(({ holders }) => holders)]) addTargets(host)

  for (const { from, to } of [...paths, ...addresses.flatMap((address) => address.paths)]) {
    addTargets(from, to.address)
    addTargets(to, from.address)
  }

  return targets
}

const probeNetwork = async (
  situation: Situation,
  fleet: Fleet,
  facts: ReadonlyMap<string, HostFacts>,
  signal: AbortSignal,
): Promise<Obstacle[]> => {
  const { cluster, newHosts } = situation
  const scope = planScope(situation)
  if (!scope || situation.hasForeignHosts) return []

  const isFree: IsFree = async (address, host) => {
    const areAllNew = newHosts.size === cluster.machines.length
    if (areAllNew && address === cluster.endpoint.address) {
      return [...facts.values()].every(({ virtualIpHolder }) => !virtualIpHolder)
    }

    const network = guestFile('preflight/network.pl')
    return fleet
      .machine(host.name)
      .sh(guestScript('preflight/address-holder.sh', { address, network }), { signal })
      .then(({ stdout }) => stdout.trim() === '', fallBackTo(false))
  }

  return withProber(fleet, listRouteTargets(scope), signal, (prober) =>
    findObstacles(prober, situation, scope, isFree),
  )
}

const findLostVrrp = ({ cluster, facts, failures }: Hosts): Obstacle[] =>
  failures
    .filter(({ port, to }) => port === 'vrrp' && !hasOwnFirewall(cluster, facts.get(to)))
    .map(({ from, to }) => ({
      need: 'virtual-ip',
      hosts: cluster.machines.filter(({ name }) => name === from || name === to),
      address: cluster.endpoint.address,
      reason: `VRRP (IP protocol 112) does not get from ${from} to ${to}`,
    }))

/**
 * Tests the network with real packets, and changes nothing. `facts` are those of the new hosts.
 * Also returns the input of the rules across hosts.
 */
export const inspectNetwork = async (
  situation: Situation,
  fleet: Fleet,
  facts: ReadonlyMap<string, HostFacts>,
  signal: AbortSignal,
): Promise<NetworkVerdict & Pick<Hosts, 'failures' | 'largestPacket'>> => {
  const { cluster, running, members } = situation
  const [failures, obstacles] = await Promise.all([
    testHostConnections(cluster, fleet, facts, members),
    probeNetwork(situation, fleet, facts, signal),
  ])

  // A new cluster can do without VRRP. Allowing it is no repair if the virtual IP fails anyway.
  const isNew = running.length === 0
  const lostVrrp = isNew ? findLostVrrp({ cluster, facts, failures }) : []
  const isVrrpUseless =
    isNew && obstacles.some(({ need, reason }) => need === 'virtual-ip' && reason)

  return {
    ...evaluateObstacles(situation, [...obstacles, ...lostVrrp]),
    failures: isVrrpUseless ? failures.filter(({ port }) => port !== 'vrrp') : failures,
    largestPacket: findLargestPacket(obstacles),
  }
}
