// Compares the pods of a cluster with those that it had before a fault.

import { groupBy } from '../base/group-by.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'

export interface Replica {
  name: string
  /** `Kind namespace/name` of `owner`. */
  workload: string
  /** The pod itself, if it has no controller. */
  owner: KubernetesObject
  isReady: boolean
  containerIds: string
  node: string
}

export interface NodeState {
  bootId: string | undefined
  /** When its Ready condition last changed. */
  readyChangedAt: string | undefined
}

export interface WorkloadSnapshot {
  replicas: readonly Replica[]
  nodes: ReadonlyMap<string, NodeState>
}

/** How many replicas an owner asks for now: 0 if it was deleted, undefined if that is unknown. */
export type ReadWantedReplicas = (owner: KubernetesObject) => Promise<number | undefined>

/** Whether the failure of its node, and not its owner, can have removed a pod. */
const wasLostWithNode = (
  { node, owner }: Replica,
  before: WorkloadSnapshot,
  now: WorkloadSnapshot,
): boolean => {
  const [previous, current] = [before.nodes.get(node), now.nodes.get(node)]
  if (!current) return owner.kind !== 'DaemonSet'

  return previous?.bootId !== current.bootId || previous?.readyChangedAt !== current.readyChangedAt
}

/**
 * Describes what keeps each workload from having as many ready replicas as before. What was broken
 * before, or has since been scaled down or deleted, does not count.
 */
export const listMissingReplicas = async (
  before: WorkloadSnapshot,
  now: WorkloadSnapshot,
  readWanted: ReadWantedReplicas,
): Promise<string[]> => {
  const previousPods = new Map(before.replicas.map((replica) => [replica.name, replica]))
  const currentPods = groupBy(now.replicas, ({ workload }) => workload)
  const readyBefore = groupBy(
    before.replicas.filter((replica) => replica.isReady),
    ({ workload }) => workload,
  )

  // After a quick reboot, a pod keeps its previous status until the kubelet has updated it.
  const isOutdated = ({ name, node, containerIds }: Replica): boolean =>
    previousPods.get(name)?.containerIds === containerIds &&
    before.nodes.get(node)?.bootId !== now.nodes.get(node)?.bootId

  const failures: string[] = []
  for (const [workload, previous] of readyBefore) {
    const replicas = currentPods.get(workload) ?? []
    const unready = replicas.filter((replica) => !replica.isReady || isOutdated(replica))
    const readyCount = replicas.length - unready.length
    if (!previous[0] || readyCount >= previous.length) continue

    const gone = previous.filter(({ name }) => !replicas.some((replica) => replica.name === name))
    const lost = gone.filter((replica) => wasLostWithNode(replica, before, now))
    const wanted = (await readWanted(previous[0].owner)) ?? replicas.length + lost.length

    // A DaemonSet does not count a node that is still tainted as not ready, but keeps its pod.
    const expectedCount = Math.min(previous.length, Math.max(wanted, replicas.length))
    if (readyCount >= expectedCount) continue

    const count = `${workload} has ${readyCount} of its ${expectedCount} ready replicas`
    failures.push(
      ...(unready.length > 0
        ? unready.map(({ name }) => `pod ${name} is not ready`)
        : [`${count}: pod ${(lost[0] ?? gone[0])?.name} is gone`]),
    )
  }

  return failures
}
