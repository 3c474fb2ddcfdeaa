// A pod keeps the name servers with which it has started. After those of the hosts have changed,
// quorate evicts one CoreDNS replica after another, while DNS keeps serving.

import { mapWithConcurrency } from '../../base/concurrency.js'
import { describeError } from '../../base/describe-error.js'
import { ApiError } from '../../client/kubernetes-error.js'
import { isPodTerminating, isServing, type Pod } from '../../client/kubernetes-pod.js'
import { queryApiServer } from '../../drain/access.js'
import { Placement } from '../../drain/placement.js'
import { findRecreationBlocker } from '../../drain/recreation.js'
import { readWorkloads, type Workloads } from '../../drain/workloads.js'
import { type Cluster, nodes } from '../../model/cluster.js'
import { findSwitchObstacle, isChanged, type NameServerChange } from '../../model/name-servers.js'
import { observeDns } from '../../observe/dns-facts.js'
import {
  compareWithOtherNode,
  type NameServerAccess,
  readDnsNode,
} from '../../observe/name-servers.js'
import { dnsWorkers, prefersDnsOnWorkers } from '../../render/coredns-scheduling.js'
import { requireApi } from '../api-access.js'
import type { StepContext } from '../context.js'
import { findCorednsDeployment, isCorednsPod, isRollingOut, listCorednsPods } from './deployment.js'
import { evictReplica, waitForCorednsPods, withTerminatingAsRunning } from './rebalance.js'
import { buildStandIn, removeStandIns, startStandIn } from './stand-in.js'

type OutdatedReplica = NameServerChange & { pod: string; node: string }

interface Replacement {
  replica: Pod
  /** The name servers that it will get. */
  servers: string[]
  /** Only for the sole replica. */
  standIn: Pod | undefined
}

const maxConcurrentNodes = 16

const openAccess = async (ctx: StepContext): Promise<NameServerAccess> => {
  const { cluster, fleet, signal } = ctx
  const call = { deadlineMs: 5000, ...(signal ? { signal } : {}) }
  return { cluster, fleet, call, client: await requireApi(ctx) }
}

/** Omits the replicas that cannot be read. The check dns/upstreams reports those. */
const listOutdatedReplicas = async (ctx: StepContext): Promise<OutdatedReplica[]> => {
  const access = await openAccess(ctx)
  const facts = await queryApiServer(ctx, (client) =>
    observeDns({ ...access, client }, { onlyReplicas: true }),
  )

  return facts.flatMap(({ node, replicas }) =>
    'error' in replicas ? [] : replicas.filter(isChanged).map((change) => ({ ...change, node })),
  )
}

/**
 * The nodes on which the replacement of an evicted replica may start without preemption. The
 * replica keeps its requests while it terminates, but no longer counts in the topology spread.
 */
export const listReplacementNodes = (
  cluster: Cluster,
  workloads: Workloads,
  { replica, standIn }: Omit<Replacement, 'servers'>,
): string[] => {
  const { name } = replica.metadata
  const pods = withTerminatingAsRunning(workloads).pods.map((pod) =>
    isCorednsPod(pod) && pod.metadata.name === name ? { ...pod, metadata: { name } } : pod,
  )
  if (standIn) pods.push(standIn)

  const newPod = { ...replica, spec: { ...replica.spec, preemptionPolicy: 'Never' } }
  const names = new Placement({ ...workloads, pods }, [])
    .listNodes(newPod)
    .map((node) => node.metadata.name)

  const preferredNodes = prefersDnsOnWorkers(cluster) ? dnsWorkers(cluster) : []
  const workers = names.filter((node) => preferredNodes.some((worker) => worker.name === node))
  return workers.length > 0 ? workers : names
}

/** The scheduler may choose another node, whose name servers may be different again. */
const findObstacleOnNodes = async (
  ctx: StepContext,
  names: readonly string[],
  { spec = {} }: Pod,
  { current }: NameServerChange,
): Promise<string | undefined> => {
  const access = await openAccess(ctx)
  const inspect = async (name: string): Promise<string | undefined> => {
    const node = await readDnsNode(access, name)
    if (!node) return 'the kubelet does not serve /configz'

    return findSwitchObstacle(await compareWithOtherNode(access, node, spec, current))
  }

  const obstacles = await mapWithConcurrency(names, maxConcurrentNodes, async (name) => {
    const obstacle = await inspect(name).catch(describeError)
    return obstacle && `on ${name}, ${obstacle}`
  })
  ctx.signal?.throwIfAborted()
  return obstacles.find(Boolean)
}

const planReplacementOf = async (
  ctx: StepContext,
  outdated: OutdatedReplica,
): Promise<Replacement | string> => {
  const switchObstacle = findSwitchObstacle(outdated)
  if (switchObstacle) return `on ${outdated.node}, ${switchObstacle}`

  const deployment = await queryApiServer(ctx, findCorednsDeployment)
  const pods = await queryApiServer(ctx, listCorednsPods)
  const replicas = pods.filter((pod) => !isPodTerminating(pod))
  const replica = replicas.find(({ metadata }) => metadata.name === outdated.pod)
  if (!deployment || !replica || isRollingOut(deployment)) return 'its pods are being replaced'
  if (replicas.filter(isServing).length < deployment.spec.replicas) return 'a replica is not ready'

  const refusal = await queryApiServer(ctx, (client) => findRecreationBlocker(client, replica))
  if (refusal) return `a new replica could not be created: ${refusal}`

  const standIn = replicas.length === 1 ? buildStandIn(deployment, outdated.node) : undefined
  const names = listReplacementNodes(ctx.cluster, await readWorkloads(ctx), { replica, standIn })
  if (names.length === 0) return 'no node has room for one more replica'

  const otherNodes = nodes(ctx.cluster)
    .map(({ name }) => name)
    .filter((name) => name !== outdated.node && names.includes(name))
  const nodeObstacle = await findObstacleOnNodes(ctx, otherNodes, replica, outdated)
  return nodeObstacle ?? { replica, standIn, servers: outdated.next }
}

/**
 * Chooses the next replica to replace, and changes nothing. Returns the reason if the outdated
 * replicas must stay, and undefined if there are none.
 */
export const planReplacement = async (
  ctx: StepContext,
): Promise<Replacement | string | undefined> => {
  let obstacle: string | undefined

  for (const outdated of await listOutdatedReplicas(ctx)) {
    const result = await planReplacementOf(ctx, outdated)
    if (typeof result !== 'string') return result
    obstacle ??= result
  }

  return obstacle
}

/** A policy that forbids the eviction leaves DNS as it is, so it does not fail the command. */
const tryEviction = (ctx: StepContext, replica: Pod): Promise<string | undefined> =>
  evictReplica(ctx, async () => replica).catch((error: unknown) => {
    if (error instanceof ApiError && error.status < 500) return describeError(error)
    throw error
  })

/** If the new replica does not become ready, the stand-in stays, because nothing else serves. */
const replaceReplica = async (
  ctx: StepContext,
  { replica, standIn }: Replacement,
): Promise<string | undefined> => {
  const servingCount = (await queryApiServer(ctx, listCorednsPods)).filter(isServing).length
  const isReplaced = (pods: readonly Pod[]): boolean =>
    pods.every(({ metadata }) => metadata.uid !== replica.metadata.uid) &&
    pods.filter(isServing).length >= servingCount

  const startFailure = standIn && (await startStandIn(ctx, standIn))
  const obstacle = startFailure ?? (await tryEviction(ctx, replica))
  if (!obstacle) await waitForCorednsPods(ctx, isReplaced)

  if (standIn) await removeStandIns(ctx)
  return obstacle
}

/**
 * Replaces the replicas whose name servers are outdated, as far as that is safe, and returns how
 * many. Throws coredns-not-updated if a replacement does not become ready.
 */
export const replaceOutdatedReplicas = async (ctx: StepContext): Promise<number> => {
  const initialPods = await queryApiServer(ctx, listCorednsPods)
  if (initialPods.some(isServing)) await removeStandIns(ctx)

  let count = 0
  while (count < initialPods.length) {
    const replacement = await planReplacement(ctx)
    if (typeof replacement !== 'object') break

    const obstacle = await replaceReplica(ctx, replacement)
    if (obstacle) {
      const text = `CoreDNS keeps its name servers: ${obstacle}`
      ctx.emit({ type: 'note', level: 'warning', text })
      break
    }
    count++
  }

  return count
}
