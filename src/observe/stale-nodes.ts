// Finds stale Nodes: those that are not in the cluster file, and have no kubelet. A DaemonSet
// counts its pod on such a Node as unavailable, which uses up the `maxUnavailable` of its rollouts.

import type { Node } from '../client/kubernetes-node.js'
import { formatClusterArgument } from '../machine/ssh-hint.js'
import type { Cluster } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'

export type NodeState = Pick<Node, 'metadata' | 'status'>

/** A kubelet reports True or False. Without its reports, the node controller sets Unknown. */
export const hasKubelet = ({ status }: NodeState): boolean =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status !== 'Unknown') === true

/** The Nodes that none of these cluster files has a machine for. */
export const listUnmanagedNodes = (
  nodes: readonly NodeState[],
  clusters: readonly Cluster[],
): NodeState[] => {
  const names = new Set(clusters.flatMap(({ machines }) => machines.map(({ name }) => name)))
  return nodes.filter(({ metadata }) => !names.has(metadata.name))
}

/** For example `w-old (has the address of w-1, last report 2025-01-01)`. */
export const describeUnmanagedNode = (cluster: Cluster, node: NodeState): string => {
  const { addresses = [], conditions = [] } = node.status ?? {}
  const details: string[] = []

  const machine = cluster.machines.find((candidate) =>
    addresses.some(({ address }) => address === candidate.address),
  )
  if (machine) details.push(`has the address of ${machine.name}`)

  const lastReport = conditions.find(({ type }) => type === 'Ready')?.lastHeartbeatTime
  if (lastReport && !hasKubelet(node)) details.push(`last report ${lastReport.slice(0, 10)}`)

  return details.length > 0 ? `${node.metadata.name} (${details.join(', ')})` : node.metadata.name
}

/** An error if the change needs the rollouts of `blockedDaemonSets`, otherwise a warning. */
export const toStaleNodeProblem = (
  cluster: Cluster,
  nodes: readonly NodeState[],
  blockedDaemonSets: readonly string[] = [],
): Problem => {
  const isBlocked = blockedDaemonSets.length > 0
  const data = {
    cluster: formatClusterArgument(cluster),
    nodes: nodes.map((node) => describeUnmanagedNode(cluster, node)).join(', '),
    names: nodes.map(({ metadata }) => metadata.name).join(' '),
    effect: isBlocked
      ? `The rollout of ${blockedDaemonSets.join(' and ')} could not complete`
      : 'It can block the rollouts of DaemonSets, and prevents certs rotate-ca',
  }

  return problem('stale-node', data, { severity: isBlocked ? 'error' : 'warning' })
}
