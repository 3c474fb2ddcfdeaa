import { podsOf } from '../../features/hosted/observe.js'
import { apiServerCount, type Cluster, quorumSize } from '../../model/cluster.js'
import {
  isCurrent,
  type LayerName,
  type Seen,
  type WatchedCheck,
  type WatchedLayer,
} from '../../model/snapshot.js'
import { functions } from '../change/functions.js'
import type { Facts } from './facts.js'
import { memberState } from './machines.js'

const layerOf = (
  layer: LayerName,
  seen: Seen,
  total: number,
  serving: number,
  needed: number,
): WatchedLayer => ({
  layer,
  ...seen,
  total,
  serving,
  needed,
  survives: serving - needed,
})

/**
 * The quorum follows from etcd's own list of voters, which differs from the file during a change.
 */
const etcdLayer = ({ etcd }: Facts): WatchedLayer[] => {
  const { etcd: members = [], otherMembers = [] } = etcd?.last?.sight ?? {}
  if (!etcd?.last || members.length === 0) return []

  const voting = members.filter((member) => ['leader', 'follower'].includes(memberState(member)))
  const leader = voting.find((one) => memberState(one) === 'leader')
  const voters = (leader ?? members.find((member) => member.members))?.members?.filter(
    ({ isLearner }) => !isLearner,
  )
  const serving = voters?.filter(
    ({ id }) =>
      voting.some(({ memberId }) => memberId === id) || (leader && otherMembers.includes(id)),
  )

  const total = voters?.length ?? members.length
  return [layerOf('etcd', etcd.last.seen, total, serving?.length ?? 0, quorumSize(total))]
}

const apiLayer = (cluster: Cluster, facts: Facts): WatchedLayer[] => {
  const last = facts['api-servers']?.last
  if (!last) return []

  const total = apiServerCount(cluster)
  const ready = last.sight.apiServers?.filter((server) => server.ready).length ?? 0
  if (cluster.hosted?.service.type !== 'LoadBalancer' || ready === 0) {
    return [layerOf('api-server', last.seen, total, Math.min(ready, total), 1)]
  }

  // All pods are behind one address.
  const { seen, sight: { hosted } = {} } = facts.hosted?.last ?? {}
  const pods = hosted && podsOf(hosted, 'kube-apiserver').filter((pod) => pod.ready)
  return seen && pods ? [layerOf('api-server', seen, total, Math.min(pods.length, total), 1)] : []
}

/** A balancer serves unless a check blames it, as for the guards. */
const balancerLayer = (
  cluster: Cluster,
  facts: Facts,
  checks: readonly WatchedCheck[],
  silent: readonly string[],
  nowMs: number,
) => {
  const provided = functions.find(({ name }) => name === 'balancer')
  const names = provided?.providers(cluster).map(({ name }) => name) ?? []
  const last = facts.balancers?.last
  const isEvaluated = checks.some(
    ({ id, verdict }) => id === 'virtual-ip/standby' && verdict !== 'NotApplicable',
  )

  // Checks without current facts blame nobody.
  if (!provided || !last || !isEvaluated || !isCurrent(last.seen, nowMs)) return []

  const responding =
    last.sight.balancers?.flatMap(({ machine, reachable }) =>
      reachable === false ? [] : [machine],
    ) ?? []

  const without = (claims: readonly string[]): number => {
    const blamed = [
      ...silent,
      ...checks.flatMap(({ id, machines = [] }) => (claims.includes(id) ? machines : [])),
    ]

    return names.filter((name) => responding.includes(name) && !blamed.includes(name)).length
  }

  const layer = layerOf(
    'balancer',
    last.seen,
    names.length,
    without(provided.claims),
    provided.least(names.length, cluster),
  )

  // Where balancers vote, one that cannot take over still counts for the majority.
  const voting = without(provided.idleBy?.(cluster) ?? provided.claims)
  return [{ ...layer, survives: Math.min(voting - layer.needed, layer.serving - 1) }]
}

/**
 * How many more failures each layer survives. What was not seen to serve does not count. `silent`:
 * balancers whose reports have stopped.
 */
export const layersOf = (
  cluster: Cluster,
  facts: Facts,
  checks: readonly WatchedCheck[],
  silent: readonly string[],
  nowMs: number,
): WatchedLayer[] => [
  ...etcdLayer(facts),
  ...apiLayer(cluster, facts),
  ...balancerLayer(cluster, facts, checks, silent, nowMs),
]
