// CoreDNS falls back to a control plane while a worker is drained, tainted or full. Kubernetes
// never moves a running pod, so quorate evicts that replica when a worker can take it again.
import { isDeepStrictEqual } from 'node:util'
import { until } from '../../base/until.js'
import { isReady } from '../../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from '../../drain/access.js'
import { cordonTaint, type Node, readNode } from '../../drain/cordon.js'
import { evict } from '../../drain/evict.js'
import { Placement } from '../../drain/placement.js'
import { isLeaving, type Pod, tolerates } from '../../drain/pods.js'
import { whyNotRecreated } from '../../drain/recreation.js'
import { readWorkloads, type Workloads } from '../../drain/workloads.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { problemError } from '../../model/problem.js'
import {
  dnsWorkers,
  maxDnsReplicasPerNode,
  prefersDnsOnWorkers,
  workerAffinity,
} from '../../render/coredns-scheduling.js'
import { isCorednsPod, listCorednsPods, replicaTimeoutMs } from './deployment.js'

export interface RebalanceContext extends ApiAccess {
  cluster: Cluster
  emit: Emit
}

/** For the PodDisruptionBudget to count a new replica, and for pods to terminate. */
const evictionTimeoutMs = 45_000

const nodeNameOf = (pod: Pod): string | undefined => pod.spec?.nodeName

/** Replicas on control planes, or all of them if they share a node. None unless all are ready. */
const findMisplaced = (cluster: Cluster, pods: readonly Pod[]): Pod[] => {
  const replicas = pods.filter((pod) => isCorednsPod(pod) && !isLeaving(pod))
  if (!prefersDnsOnWorkers(cluster) || replicas.length < 2 || !replicas.every(isReady)) return []

  const shareNode = new Set(replicas.map(nodeNameOf)).size === 1
  const isOnControlPlane = (pod: Pod): boolean =>
    controlPlanes(cluster).some(({ name }) => name === nodeNameOf(pod))

  // The owner may have given CoreDNS another affinity.
  const prefersWorkers = (pod: Pod): boolean =>
    isDeepStrictEqual(pod.spec?.affinity?.nodeAffinity, workerAffinity.nodeAffinity)

  return replicas.filter((pod) => prefersWorkers(pod) && (shareNode || isOnControlPlane(pod)))
}

/**
 * A misplaced replica whose replacement the scheduler would put on a worker, without preemption.
 */
export const chooseReplicaToMove = (cluster: Cluster, workloads: Workloads): Pod | undefined => {
  const [replica] = findMisplaced(cluster, workloads.pods)
  if (!replica) return undefined

  const workers = dnsWorkers(cluster).map(({ name }) => name)
  const occupied = workloads.pods
    .filter((pod) => isCorednsPod(pod) && !isLeaving(pod))
    .map(nodeNameOf)
  const maxPerNode = maxDnsReplicasPerNode(cluster) ?? 1

  const isCandidate = ({ metadata: { name }, spec }: Node): boolean => {
    const isBelowLimit = occupied.filter((node) => node === name).length < maxPerNode
    // Even with PreferNoSchedule, the scheduler may choose a control plane again.
    const isTolerated = (spec?.taints ?? []).every((taint) => tolerates(replica, taint))
    return workers.includes(name) && isBelowLimit && isTolerated
  }

  const placement = new Placement({ ...workloads, nodes: workloads.nodes.filter(isCandidate) }, [])
  return placement.findNodeWithRoom(replica) === undefined ? undefined : replica
}

/** Reads all pods of the cluster only if a replica is misplaced. Changes nothing. */
export const findReplicaToMove = async (ctx: RebalanceContext): Promise<Pod | undefined> => {
  const pods = await queryApiServer(ctx, listCorednsPods)
  if (findMisplaced(ctx.cluster, pods).length === 0) return undefined

  const replica = chooseReplicaToMove(ctx.cluster, await readWorkloads(ctx))
  if (!replica) return undefined

  const refusal = await queryApiServer(ctx, (client) => whyNotRecreated(client, replica))
  return refusal === undefined ? replica : undefined
}

/** For the scheduler, a pod occupies its requests until it has terminated. */
const countingTerminating = (workloads: Workloads): Workloads => ({
  ...workloads,
  pods: workloads.pods.map((pod) =>
    isLeaving(pod) ? { ...pod, metadata: { name: pod.metadata.name } } : pod,
  ),
})

/** Evicts one replica as soon as a worker has room. Returns the reason if it stays. */
const evictReplica = async (ctx: RebalanceContext): Promise<string | undefined> => {
  let obstacle: string | undefined

  const attempt = async (): Promise<true | undefined> => {
    const replica = chooseReplicaToMove(ctx.cluster, countingTerminating(await readWorkloads(ctx)))
    obstacle = replica
      ? await queryApiServer(ctx, (client) => evict(client, replica))
      : 'no worker has room for it'

    return obstacle === undefined || undefined
  }

  await until(
    { everyMs: 500, withinMs: evictionTimeoutMs, signal: ctx.signal, clock: ctx.clock },
    attempt,
    () => true,
  )

  return obstacle
}

/** Waits for a state of the pods of CoreDNS. Throws coredns-not-updated. */
export const waitForPods = async (
  ctx: ApiAccess,
  isReached: (pods: readonly Pod[]) => boolean,
): Promise<void> => {
  await until(
    { everyMs: 300, withinMs: replicaTimeoutMs, signal: ctx.signal, clock: ctx.clock },
    async () => isReached(await queryApiServer(ctx, listCorednsPods)) || undefined,
    () => {
      throw problemError('coredns-not-updated', { seconds: replicaTimeoutMs / 1000 })
    },
  )
}

const countServing = (pods: readonly Pod[]): number =>
  pods.filter((pod) => isReady(pod) && !isLeaving(pod)).length

/**
 * Moves replicas to the workers, one at a time, and returns their number. Warns of one that stays
 * although a worker has room. Throws coredns-not-updated if a replacement does not become ready.
 */
export const rebalanceCoredns = async (ctx: RebalanceContext): Promise<number> => {
  const before = await queryApiServer(ctx, listCorednsPods)
  const maxMoves = findMisplaced(ctx.cluster, before).length
  if (maxMoves === 0) return 0

  for (let moved = 0; ; moved++) {
    const replica = await findReplicaToMove(ctx)
    if (!replica) return moved

    const obstacle =
      moved < maxMoves
        ? await evictReplica(ctx)
        : 'the scheduler has chosen that node instead of a free worker'
    if (obstacle) {
      ctx.emit({
        type: 'note',
        level: 'warning',
        text: `a replica of CoreDNS stays on ${nodeNameOf(replica)}: ${obstacle}`,
      })

      return moved
    }

    await waitForPods(ctx, (pods) => countServing(pods) >= countServing(before))
  }
}

/** Kubernetes removes the taint of a cordon a moment after the cordon itself. */
export const rebalanceAfterUncordon = async (
  ctx: RebalanceContext,
  nodeName: string,
): Promise<void> => {
  const isSchedulable = async (): Promise<true | undefined> => {
    const { spec } = await readNode(ctx, nodeName)
    return !spec?.taints?.some(({ key }) => key === cordonTaint.key) || undefined
  }

  await until(
    { everyMs: 200, withinMs: 5000, signal: ctx.signal, clock: ctx.clock },
    isSchedulable,
    () => true,
  )

  await rebalanceCoredns(ctx)
}
