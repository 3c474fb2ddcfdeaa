// Turns the network's obstacles into errors and warnings.

import { groupBy } from '../../base/group-by.js'
import {
  getNetworkMtu,
  minIpv6Mtu,
  vxlanOverheadBytes,
  vxlanPort,
} from '../../features/pod-network/model.js'
import type { Cluster } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import { podNetworkSettings } from '../../model/settings/pod-network.js'
import type { Obstacle } from './measure.js'
import { isJoining, isNewAddress, isNewNeed, type Need, type Situation } from './scope.js'
import { findLargestPacket, renderWorkingFields } from './working-fields.js'

export interface NetworkVerdict {
  problems: Problem[]
  /** The hosts that the errors concern. */
  refusedHosts: string[]
}

const maxListedHosts = 5

const needNames: Readonly<Record<Need, string>> = {
  'pod-addresses': 'pod addresses',
  tunnel: `UDP port ${vxlanPort}`,
  'packet-size': 'large packets',
  'virtual-ip': 'the virtual IP',
  pool: 'the address pool',
}

const notes: Readonly<Partial<Record<Need, string>>> = {
  pool: '. Remove spec.loadBalancer',
  'virtual-ip':
    '. The role balancer is then unused. If you have a load balancer, write its address and balancer: external instead',
}

const listHosts = (obstacles: readonly Obstacle[]): string[] => [
  ...new Set(obstacles.flatMap(({ hosts }) => hosts.map(({ name }) => name))),
]

/** One obstacle for each need: the first, or the one with the lowest limit. */
const pickExamples = (obstacles: readonly Obstacle[]): Obstacle[] =>
  [...groupBy(obstacles, ({ need }) => need).values()].flatMap((group) => {
    const limit = findLargestPacket(group)
    return group.find(({ mtu }) => mtu === limit) ?? []
  })

const isValidMtu = ({ network }: Cluster, mtu: number): boolean =>
  network.ipv6
    ? mtu >= minIpv6Mtu + vxlanOverheadBytes
    : podNetworkSettings.mtu.safeParse(mtu).success

/** Whether other fields would help a cluster that does not exist yet. */
const isAvoidable = (cluster: Cluster, { need, mtu }: Obstacle): boolean => {
  if (need === 'pod-addresses') return !cluster.hosted
  if (mtu !== undefined) return isValidMtu(cluster, mtu)

  return need !== 'tunnel'
}

const isCausedByEdit = (situation: Situation, { need, address }: Obstacle): boolean =>
  address ? isNewAddress(situation, address) : isNewNeed(situation, need)

/** Whether the cluster has this obstacle, or a worse one, without the change. */
const isLivedWith = (
  situation: Situation,
  obstacle: Obstacle,
  existing: readonly Obstacle[],
): boolean => {
  if (isCausedByEdit(situation, obstacle)) return false
  if (existing.includes(obstacle)) return true

  return existing.some(({ need, mtu = 0 }) => need === obstacle.need && mtu <= (obstacle.mtu ?? 0))
}

const describeRepair = (cluster: Cluster, { need, mtu = 0 }: Obstacle): string => {
  switch (need) {
    case 'pod-addresses':
      return `put all nodes on one link, and let it carry packets from and to ${cluster.network.podSubnet}`
    case 'tunnel':
      return `allow UDP port ${vxlanPort} between all nodes, in the security group or the firewall between them`
    case 'virtual-ip':
      return 'put all balancers on the link of the virtual IP, and allow them to use that address'
    case 'pool':
      return 'put all workers on the link of the pool, and allow them to use its addresses'
    case 'packet-size': {
      const repair = `raise the MTU of the interfaces and the network to ${getNetworkMtu(cluster)}`
      const alternative = `, or set spec.network.mtu to ${mtu}, which applies to new pods`
      return isValidMtu(cluster, mtu) ? repair + alternative : repair
    }
  }
}

const reportLimit = (
  situation: Situation,
  obstacle: Obstacle,
  severity: Problem['severity'],
): Problem => {
  const canUndo = situation.running.length > 0 && isCausedByEdit(situation, obstacle)
  const repair = describeRepair(situation.cluster, obstacle)
  const next = canUndo ? `undo this edit of the file, or ${repair}` : repair

  return problem('network-drops-traffic', { reason: obstacle.reason ?? '', next }, { severity })
}

const proposeFields = (cluster: Cluster, obstacles: readonly Obstacle[]): Problem[] => {
  if (obstacles.length === 0) return []

  const data = {
    reason: obstacles.map(({ reason }) => reason).join('; '),
    note: obstacles.map(({ need }) => notes[need] ?? '').join(''),
    yaml: renderWorkingFields(cluster, obstacles),
  }
  return [problem('file-does-not-fit-network', data)]
}

const reportInconclusive = (obstacles: readonly Obstacle[]): Problem[] => {
  if (obstacles.length === 0) return []

  const names = listHosts(obstacles)
  const rest = names.length > maxListedHosts ? ` and ${names.length - maxListedHosts} more` : ''
  const hosts = names.slice(0, maxListedHosts).join(', ') + rest
  const tests = [...new Set(obstacles.map(({ need }) => needNames[need]))].join(', ')

  return [problem('network-test-inconclusive', { tests, hosts }, { severity: 'warning' })]
}

/**
 * A new cluster gets one error with all fields that avoid the obstacles. A running cluster is
 * refused only what would make it worse.
 */
export const evaluateObstacles = (
  situation: Situation,
  obstacles: readonly Obstacle[],
): NetworkVerdict => {
  const { cluster, running } = situation
  const proven = obstacles.filter(({ reason }) => reason)
  const unmetNeeds = new Set(proven.map(({ need }) => need))
  const inconclusive = obstacles.filter(({ need }) => !unmetNeeds.has(need))

  const existing = proven.filter(({ hosts }) => !hosts.some((host) => isJoining(situation, host)))
  const tolerated = proven.filter((obstacle) => isLivedWith(situation, obstacle, existing))
  const refused = proven.filter((obstacle) => !tolerated.includes(obstacle))

  const examples = pickExamples(refused)
  const avoidable =
    running.length > 0 ? [] : examples.filter((obstacle) => isAvoidable(cluster, obstacle))
  const unavoidable = examples.filter((obstacle) => !avoidable.includes(obstacle))

  const concernedHosts = listHosts(refused)
  const newHosts = concernedHosts.filter((name) => situation.newHosts.has(name))

  return {
    problems: [
      ...reportInconclusive(inconclusive),
      ...pickExamples(tolerated).map((obstacle) => reportLimit(situation, obstacle, 'warning')),
      ...unavoidable.map((obstacle) => reportLimit(situation, obstacle, 'error')),
      ...proposeFields(cluster, avoidable),
    ],
    refusedHosts: newHosts.length > 0 ? newHosts : concernedHosts,
  }
}
