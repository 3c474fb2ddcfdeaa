// CoreDNS falls back to a control plane while a worker is drained, tainted or full. Kubernetes
// never moves a running pod, so quorate evicts that replica when a worker can take it again.

import { isDeepStrictEqual } from 'node:util'
import { until } from '../../base/until.js'
import { cordonTaint, type Node } from '../../client/kubernetes-node.js'
import { isReady } from '../../client/kubernetes-object.js'
import { isPodTerminating, type Pod, tolerates } from '../../client/kubernetes-pod.js'
import { type ApiAccess, queryApiServer } from '../../drain/access.js'
import { readNode } from '../../drain/cordon.js'
import { evict } from '../../drain/evict.js'
import { Placement } from '../../drain/placement.js'
import { findRecreationBlocker } from '../../drain/recreation.js'
import { readWorkloads, type Workloads } from '../../drain/workloads.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import {
  dnsWorkers,
  maxDnsReplicasPerNode,
  prefersDnsOnWorkers,
  workerAffinity,
} from '../../render/coredns-scheduling.js'
import {
  isCorednsPod,
  listCorednsPods,
  waitForCoredns,
  withoutSpreadConstraints,
} from './deployment.js'

export interface RebalanceContext extends ApiAccess {
  cluster: Cluster
  emit: Emit
}

/** Time for the PodDisruptionBudget to count a new replica, and for pods to terminate. */
const evictionTimeoutMs = 45_000

const getNodeName = (pod: Pod): string | undefined => pod.spec?.nodeName

/**
 * Finds the replicas that should move: those on control planes, or all of them if they share one
 * node. Returns none unless every replica is ready.
 */
const findMisplacedReplicas = (cluster: Cluster, pods: readonly Pod[]): Pod[] => {
  const replicas = pods.filter((pod) => isCorednsPod(pod) && !isPodTerminating(pod))
  if (!prefersDnsOnWorkers(cluster)) return []
  if (replicas.length < 2 || !replicas.every(isReady)) return []

  const shareNode = new Set(replicas.map(getNodeName)).size === 1
  const isOnControlPlane = (pod: Pod): boolean =>
    controlPlanes(cluster).some(({ name }) => name === getNodeName(pod))

  // Replicas to which the user has given another affinity are left alone.
  const prefersWorkers = (pod: Pod): boolean =>
    isDeepStrictEqual(pod.spec?.affinity?.nodeAffinity, workerAffinity.nodeAffinity)

  return replicas.filter((pod) => prefersWorkers(pod) && (shareNode || isOnControlPlane(pod)))
}

/** Chooses a misplaced replica whose replacement would fit on a worker without preemption. */
export const chooseReplicaToMove = (cluster: Cluster, workloads: Workloads): Pod | undefined => {
  const [replica] = findMisplacedReplicas(cluster, workloads.pods)
  if (!replica) return undefined

  const workers = dnsWorkers(cluster).map(({ name }) => name)
  const replicaNodes = workloads.pods
    .filter((pod) => isCorednsPod(pod) && !isPodTerminating(pod))
    .map(getNodeName)
  const maxPerNode = maxDnsReplicasPerNode(cluster) ?? 1

  const isCandidate = ({ metadata: { name }, spec }: Node): boolean => {
    const isBelowLimit = replicaNodes.filter((node) => node === name).length < maxPerNode
    // Any untolerated taint rules a worker out: even with PreferNoSchedule, the scheduler may
    // choose a control plane again.
    const isTolerated = (spec?.taints ?? []).every((taint) => tolerates(replica, taint))
    return workers.includes(name) && isBelowLimit && isTolerated
  }

  const placement = new Placement({ ...workloads, nodes: workloads.nodes.filter(isCandidate) }, [])
  const node = placement.findNodeWithRoom(withoutSpreadConstraints(replica))
  return node === undefined ? undefined : replica
}

/**
 * Finds a replica that can be evicted and would be recreated on a worker. It changes nothing, and
 * lists all pods of the cluster only if a replica is misplaced.
 */
export const findReplicaToMove = async (ctx: RebalanceContext): Promise<Pod | undefined> => {
  const pods = await queryApiServer(ctx, listCorednsPods)
  if (findMisplacedReplicas(ctx.cluster, pods).length === 0) return undefined

  const replica = chooseReplicaToMove(ctx.cluster, await readWorkloads(ctx))
  if (!replica) return undefined

  const refusal = await queryApiServer(ctx, (client) => findRecreationBlocker(client, replica))
  return refusal === undefined ? replica : undefined
}

/**
 * Makes terminating pods count as running, because the scheduler reserves a pod's requests until it
 * is gone.
 */
export const withTerminatingAsRunning = (workloads: Workloads): Workloads => ({
  ...workloads,
  pods: workloads.pods.map((pod) =>
    isPodTerminating(pod) ? { ...pod, metadata: { name: pod.metadata.name } } : pod,
  ),
})

/**
 * Evicts a replica as soon as `choose` returns one instead of a reason, and the disruption budget
 * allows it. Returns the last reason if it could not.
 */
export const evictReplica = async (
  ctx: ApiAccess,
  choose: () => Promise<Pod | string>,
): Promise<string | undefined> => {
  let obstacle: string | undefined

  const tryEvict = async (): Promise<true | undefined> => {
    const replica = await choose()
    if (typeof replica === 'string') {
      obstacle = replica
      return undefined
    }

    obstacle = await queryApiServer(ctx, (client) => evict(client, replica))
    return obstacle === undefined ? true : undefined
  }

  await until(
    {
      waitsFor: () => `the eviction of a CoreDNS replica (${obstacle ?? 'requested'})`,
      everyMs: 500,
      withinMs: evictionTimeoutMs,
      signal: ctx.signal,
      clock: ctx.clock,
    },
    tryEvict,
    () => true,
  )

  return obstacle
}

/** Waits until the CoreDNS pods satisfy `isReached`. Throws coredns-not-updated. */
export const waitForCorednsPods = async (
  ctx: ApiAccess,
  isReached: (pods: readonly Pod[]) => boolean,
): Promise<void> => {
  await waitForCoredns(ctx, async () => isReached(await queryApiServer(ctx, listCorednsPods)))
}

const countServing = (pods: readonly Pod[]): number =>
  pods.filter((pod) => isReady(pod) && !isPodTerminating(pod)).length

/**
 * Moves CoreDNS replicas to the workers, one at a time, and returns how many moved. Warns if a
 * replica stays although a worker has room. Throws coredns-not-updated if a replacement does not
 * become ready.
 */
export const rebalanceCoredns = async (ctx: RebalanceContext): Promise<number> => {
  const initialPods = await queryApiServer(ctx, listCorednsPods)
  const maxMoves = findMisplacedReplicas(ctx.cluster, initialPods).length
  if (maxMoves === 0) return 0

  const chooseIfRoom = async (): Promise<Pod | string> => {
    const workloads = withTerminatingAsRunning(await readWorkloads(ctx))
    return chooseReplicaToMove(ctx.cluster, workloads) ?? 'no worker has room for it'
  }

  for (let moveCount = 0; ; moveCount++) {
    const replica = await findReplicaToMove(ctx)
    if (!replica) return moveCount

    const obstacle =
      moveCount < maxMoves
        ? await evictReplica(ctx, chooseIfRoom)
        : 'the scheduler has chosen that node instead of a free worker'
    if (obstacle) {
      ctx.emit({
        type: 'note',
        level: 'warning',
        text: `a replica of CoreDNS stays on ${getNodeName(replica)}: ${obstacle}`,
      })

      return moveCount
    }

    await waitForCorednsPods(ctx, (pods) => countServing(pods) >= countServing(initialPods))
  }
}

/** Kubernetes removes the unschedulable taint a moment after the uncordon. */
export const waitUntilSchedulable = async (ctx: ApiAccess, nodeName: string): Promise<void> => {
  const isSchedulable = async (): Promise<true | undefined> => {
    const { spec } = await readNode(ctx, nodeName)
    const hasCordonTaint = spec?.taints?.some(({ key }) => key === cordonTaint.key)
    return hasCordonTaint ? undefined : true
  }

  await until(
    {
      waitsFor: `Node ${nodeName} to become schedulable`,
      everyMs: 200,
      withinMs: 5000,
      signal: ctx.signal,
      clock: ctx.clock,
    },
    isSchedulable,
    () => true,
  )
}
