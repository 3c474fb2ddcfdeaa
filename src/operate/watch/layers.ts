// Computes how many more failures each redundant "layer" can survive: etcd, the API servers and the
// load balancers. Only instances that the watcher has observed serving count.

import { listComponentPods } from '../../features/hosted/observe.js'
import { apiServerCount, type Cluster, quorumSize } from '../../model/cluster.js'
import {
  type Freshness,
  isCurrent,
  type LayerName,
  type WatchedCheck,
  type WatchedLayer,
} from '../../model/snapshot.js'
import { clusterFunctions } from '../change/cluster-functions.js'
import type { Facts } from './facts.js'
import { getEtcdMemberState } from './machines.js'

const buildLayer = (
  layer: LayerName,
  freshness: Freshness,
  total: number,
  serving: number,
  needed: number,
): WatchedLayer => ({
  layer,
  ...freshness,
  total,
  serving,
  needed,
  survives: serving - needed,
})

/**
 * The quorum follows from etcd's own list of voters, which differs from the file during a change.
 */
const buildEtcdLayer = ({ etcd }: Facts): WatchedLayer[] => {
  const { etcd: members = [], otherMembers = [] } = etcd?.last?.observation ?? {}
  if (!etcd?.last || members.length === 0) return []

  const activeMembers = members.filter((member) =>
    ['leader', 'follower'].includes(getEtcdMemberState(member)),
  )
  const leader = activeMembers.find((member) => getEtcdMemberState(member) === 'leader')
  const memberListSource = leader ?? members.find((member) => member.members)
  const voters = memberListSource?.members?.filter(({ isLearner }) => !isLearner)

  const servingVoters = (voters ?? []).filter(({ id }) => {
    const isActive = activeMembers.some(({ memberId }) => memberId === id)
    return isActive || (leader !== undefined && otherMembers.includes(id))
  })

  const total = voters?.length ?? members.length
  return [buildLayer('etcd', etcd.last.seen, total, servingVoters.length, quorumSize(total))]
}

const buildApiServerLayer = (cluster: Cluster, facts: Facts): WatchedLayer[] => {
  const lastPoll = facts['api-servers']?.last
  if (!lastPoll) return []

  const total = apiServerCount(cluster)
  const readyCount = lastPoll.observation.apiServers?.filter((server) => server.ready).length ?? 0
  if (cluster.hosted?.service.type !== 'LoadBalancer' || readyCount === 0) {
    return [buildLayer('api-server', lastPoll.seen, total, Math.min(readyCount, total), 1)]
  }

  // All hosted API servers are behind one address, so count their ready pods instead.
  const hostedPoll = facts.hosted?.last
  if (!hostedPoll?.observation.hosted) return []

  const readyPods = listComponentPods(hostedPoll.observation.hosted, 'kube-apiserver').filter(
    (pod) => pod.ready,
  )
  return [buildLayer('api-server', hostedPoll.seen, total, Math.min(readyPods.length, total), 1)]
}

/** A load balancer counts as serving unless a check reports it as failed, as in the guards. */
const buildBalancerLayer = (
  cluster: Cluster,
  facts: Facts,
  checks: readonly WatchedCheck[],
  unresponsiveBalancers: readonly string[],
  nowMs: number,
) => {
  const balancerFunction = clusterFunctions.find(({ name }) => name === 'balancer')
  const names = balancerFunction?.listMachines(cluster).map(({ name }) => name) ?? []
  const lastPoll = facts.balancers?.last
  const isEvaluated = checks.some(
    ({ id, verdict }) => id === 'virtual-ip/standby' && verdict !== 'NotApplicable',
  )

  // Without current facts, the checks report no machine as failed, so omit the layer instead of
  // showing it as healthy.
  if (!balancerFunction || !lastPoll || !isEvaluated || !isCurrent(lastPoll.seen, nowMs)) return []

  const reachableNames = (lastPoll.observation.balancers ?? [])
    .filter(({ reachable }) => reachable !== false)
    .map(({ machine }) => machine)

  const countPassing = (checkIds: readonly string[]): number => {
    const relevantChecks = checks.filter(({ id }) => checkIds.includes(id))
    const failedNames = [
      ...unresponsiveBalancers,
      ...relevantChecks.flatMap(({ machines = [] }) => machines),
    ]
    return names.filter((name) => reachableNames.includes(name) && !failedNames.includes(name))
      .length
  }

  const servingCount = countPassing(balancerFunction.checkIds)
  const neededCount = balancerFunction.minAvailable(names.length, cluster)
  const layer = buildLayer('balancer', lastPoll.seen, names.length, servingCount, neededCount)

  // With Pacemaker, load balancers vote, and one that cannot take over still counts towards the
  // majority.
  const voterCount = countPassing(
    balancerFunction.getIdleCheckIds?.(cluster) ?? balancerFunction.checkIds,
  )
  return [{ ...layer, survives: Math.min(voterCount - neededCount, servingCount - 1) }]
}

/** Omits the layers that have not been observed. */
export const buildWatchedLayers = (
  cluster: Cluster,
  facts: Facts,
  checks: readonly WatchedCheck[],
  unresponsiveBalancers: readonly string[],
  nowMs: number,
): WatchedLayer[] => [
  ...buildEtcdLayer(facts),
  ...buildApiServerLayer(cluster, facts),
  ...buildBalancerLayer(cluster, facts, checks, unresponsiveBalancers, nowMs),
]
