// The steps that remove machines that are no longer in the cluster file: assess the drain, cordon,
// drain, stop the services, remove the etcd member, and clean up. See `buildLeaveWork`.

import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { isCordoned, type Node } from '../client/kubernetes-node.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../drain/access.js'
import { assessWorkloads, type DrainAssessment, requireDrainable } from '../drain/assess.js'
import { cordon, nodePath } from '../drain/cordon.js'
import { isDrained, rollBackCordon } from '../drain/drain.js'
import { readDrainState } from '../drain/drain-state.js'
import { cordonReasons, type DrainIntent } from '../drain/intent.js'
import { listPodsOnNode } from '../drain/pods.js'
import { retryEtcdOperation } from '../etcd/access.js'
import { findMachineMember, readMemberList } from '../etcd/members.js'
import { removeMember } from '../etcd/membership.js'
import type { Fleet } from '../machine/fleet.js'
import { type Cluster, type MachineSpec, nodes, workers } from '../model/cluster.js'
import { toMachineName } from '../model/host-names.js'
import { listBlockingTaints } from '../model/node.js'
import { problem } from '../model/problem.js'
import { applicationsPendingReason } from './applications/guard.js'
import { getApplicationRecord } from './applications/record.js'
import type { StepContext } from './context.js'
import { findBalancerRemovalBlocker, leaveVipManagers } from './leaving-balancer.js'
import { movePods, stopDaemonPods, warnAbout } from './move-pods.js'
import { buildSuccessorNode } from './node-settings.js'
import { previewDrain, withDisruptions } from './preview-drain.js'
import { findSignOfLife } from './sign-of-life.js'
import type { StepStatus, StepWork } from './step.js'
import { renderStopServingScript, stopServingTimeoutMs } from './stop-serving.js'

/** Reason for the cordon. If the file contains the machine again, `cluster/nodes` uncordons it. */
export const removalReason = cordonReasons.remove

/** The machines that were removed from the cluster file, and the means to act on them. */
export interface LeavingMachines {
  machines: readonly MachineSpec[]
  /** Access to these machines. The fleet of the new cluster file does not include them. */
  fleet: Fleet
  /** Stops and removes all parts of the cluster on a machine. */
  remove: (machine: string, ctx: StepContext) => Promise<void>
  /**
   * False if a machine is gone for good. It is queried several times, because a single timeout does
   * not show that.
   */
  responds: (machine: string) => Promise<boolean>
  /** Whether a machine still has parts of the cluster. False if it does not respond. */
  hasClusterParts: (machine: string) => Promise<boolean>
  /** The cluster configurations that may be in effect, the last completely applied one first. */
  running?: readonly Cluster[]
}

const done: StepStatus = { state: 'done' }
const removedFromFile: StepStatus = { state: 'todo', reason: 'no longer in the file' }

const getAddress = ({ machines }: LeavingMachines, name: string): string =>
  machines.find((machine) => machine.name === name)?.address ?? ''

/**
 * Whether a replacement host already runs a kubelet under the machine's name. While two kubelets
 * share a name, both write their address to the Node, so the address alone does not show whose Node
 * it is.
 */
const isReplaced = async (
  { cluster, facts, fleet }: StepContext,
  name: string,
): Promise<boolean> => {
  const successor = cluster.machines.find((machine) => machine.name === toMachineName(name))
  // A lab has one machine of each name, so the old and the new one never run together.
  if (!successor || fleet.isLab) return false

  const successorFacts = await facts(successor.name).catch(fallBackTo(undefined))
  return successorFacts?.units['kubelet.service'] === 'active'
}

/** The Node of a leaving machine. Undefined if it belongs to another host with the same name. */
const findNode = async (
  ctx: StepContext,
  leaving: LeavingMachines,
  name: string,
): Promise<Node | undefined> => {
  if (!(await ctx.inService())) return undefined
  if (await isReplaced(ctx, name)) return undefined

  const node = await queryApiServer(ctx, (client) =>
    client.find<Node>(nodePath(toMachineName(name))),
  )
  const address = node?.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address
  const belongsToOtherHost = address !== undefined && address !== getAddress(leaving, name)

  return belongsToOtherHost ? undefined : node
}

/**
 * The etcd member of a leaving machine. Throws if no quorum responds, because a member that is
 * stopped but stays on the member list would cost the others a vote.
 */
const findEtcdMember = async (ctx: StepContext, leaving: LeavingMachines, name: string) => {
  if (!(await ctx.inService())) return undefined

  const readMembers = () => readMemberList(ctx)
  const { members } = await retryEtcdOperation(
    ctx,
    name,
    'reading the member list',
    readMembers,
    30_000,
  )

  return findMachineMember(members, { address: getAddress(leaving, name) })
}

/** Tells the drain which nodes leave, and which workers stay to take their pods. */
const readDrainIntent = async (
  ctx: StepContext,
  leaving: LeavingMachines,
): Promise<DrainIntent> => {
  const nodeMachines = nodes({ ...ctx.cluster, machines: [...leaving.machines] })
  const leavingNodes = await Promise.all(
    nodeMachines.map(({ name }) => findNode(ctx, leaving, name)),
  )

  // A tainted worker counts only once it has joined, because each pod's tolerations are then
  // compared with its taints.
  const untaintedWorkers = workers(ctx.cluster).filter(
    (worker) => listBlockingTaints(worker).length === 0,
  )

  return {
    kind: 'remove',
    leaving: leavingNodes.flatMap((node) => node?.metadata.name ?? []),
    staying: untaintedWorkers.map(({ name }) => name),
  }
}

/**
 * Narrows a drain assessment to what the removal can still cost. The pods of an unreachable machine
 * have stopped already, but its volumes are lost only when its Node is deleted.
 */
const findRemainingRisks = async (
  { responds }: LeavingMachines,
  name: string,
  { losses, obstacles }: Pick<DrainAssessment, 'losses' | 'obstacles'>,
): Promise<Pick<DrainAssessment, 'losses' | 'obstacles'>> => {
  if (await responds(name)) return { losses, obstacles }

  return { losses: losses.filter(({ loses }) => loses === 'volume'), obstacles: [] }
}

/**
 * Waits up to 30 s for a deleted Node's finalizers. After that, removes them if a replacement host
 * needs the name.
 */
const waitForDeletion = async (
  ctx: StepContext & Pick<ApiAccess, 'clock'>,
  client: NodeClient,
  name: string,
  isNameNeeded: boolean,
): Promise<void> => {
  let finalizers: string[] = []

  const isGone = async (): Promise<true | undefined> => {
    const node = await client.find<Node>(nodePath(name))
    finalizers = node?.metadata.finalizers ?? []
    return node?.metadata.deletionTimestamp === undefined || undefined
  }

  const retryOptions = {
    waitsFor: () => `the finalizers of Node ${name}: ${finalizers.join(', ')}`,
    everyMs: 500,
    withinMs: 30_000,
    signal: ctx.signal,
    clock: ctx.clock,
  }
  const isDeleted = await until<boolean>(retryOptions, isGone, () => false)
  if (isDeleted) return

  if (isNameNeeded) {
    await client.patch(nodePath(name), { metadata: { finalizers: null } })
    warnAbout(ctx, name, finalizers, 'removed these finalizers from the previous node')
  } else {
    warnAbout(ctx, name, finalizers, 'the node stays until these finalizers are removed')
  }
}

/** Deletes a Node and its pods. A replacement host inherits the settings that users gave it. */
const deleteNode = async (ctx: StepContext, nodeName: string, node: Node): Promise<void> => {
  const successor = nodes(ctx.cluster).find((machine) => machine.name === nodeName)
  const successorNode = successor && buildSuccessorNode(ctx.cluster, successor, node)

  await queryApiServer(ctx, async (client) => {
    await client.delete(nodePath(nodeName))
    if (node.metadata.finalizers) {
      await waitForDeletion(ctx, client, nodeName, successorNode !== undefined)
    }
    if (successorNode) await client.create(successorNode)

    // Kubernetes would wait a minute before it deletes the pods of a missing node.
    const pods = await listPodsOnNode(client, nodeName)
    await Promise.all(
      pods.map(({ metadata: { namespace, name } }) =>
        client.delete(`/api/v1/namespaces/${namespace}/pods/${name}`, { graceMs: 0 }),
      ),
    )
  })
}

/** Slow queries whose results the steps of one removal share. */
interface CachedQueries {
  /**
   * Blocks the removal of a machine that is unreachable but still running, because it would keep
   * running its pods and its load balancer beside the others.
   */
  blockIfRunning: (ctx: StepContext, name: string) => Promise<StepStatus | undefined>
  /** Cached, because every leaving node needs it, and it takes one request for each of them. */
  getDrainIntent: (ctx: StepContext) => Promise<DrainIntent>
}

const createCachedQueries = (leaving: LeavingMachines): CachedQueries => {
  const signsOfLife = new Map<string, Promise<string | undefined>>()
  const drainIntents = new WeakMap<StepContext, Promise<DrainIntent>>()

  return {
    blockIfRunning: async (ctx, name) => {
      // In a lab, quorate knows which machines are running.
      if (ctx.fleet.isLab) return undefined
      if (!(await ctx.inService())) return undefined
      if (await leaving.responds(name)) return undefined

      const machine = leaving.machines.find((candidate) => candidate.name === name) as MachineSpec
      if (!signsOfLife.has(name)) {
        const node = await findNode(ctx, leaving, name)
        signsOfLife.set(name, findSignOfLife(ctx, machine, node !== undefined))
      }

      const sign = await signsOfLife.get(name)
      if (sign === undefined) return undefined

      const data = { address: machine.address, sign }
      return { state: 'blocked', problem: problem('left-machine-runs', data, { machine: name }) }
    },
    getDrainIntent: (ctx) => {
      const intent = drainIntents.get(ctx) ?? readDrainIntent(ctx, leaving)
      drainIntents.set(ctx, intent)
      return intent
    },
  }
}

const buildObstaclesWork = (leaving: LeavingMachines, queries: CachedQueries): StepWork => ({
  observe: async (ctx, name) => {
    if (!(await findNode(ctx, leaving, name))) return done

    const blockedStatus = await queries.blockIfRunning(ctx, name)
    if (blockedStatus) return blockedStatus

    const assessment = await previewDrain(
      ctx,
      toMachineName(name),
      await queries.getDrainIntent(ctx),
    )
    const { losses, obstacles } = await findRemainingRisks(leaving, name, assessment)
    if (obstacles[0]) return { state: 'blocked', problem: obstacles[0], losses }
    if (losses.length === 0) return done

    return { state: 'todo', reason: 'applications depend on it', losses }
  },
  run: async (ctx, name) => {
    const assessment = assessWorkloads(
      await readDrainState(ctx),
      toMachineName(name),
      await queries.getDrainIntent(ctx),
    )

    requireDrainable(await findRemainingRisks(leaving, name, assessment), ctx.acceptLoss)
  },
})

const buildCordonWork = (leaving: LeavingMachines): StepWork => ({
  observe: async (ctx, name) => {
    const node = await findNode(ctx, leaving, name)
    return !node || isCordoned(node) ? done : removedFromFile
  },
  run: async (ctx, name) => {
    await cordon(ctx, toMachineName(name), removalReason)
  },
})

const buildDrainWork = (leaving: LeavingMachines, queries: CachedQueries): StepWork => ({
  observe: async (ctx, name) => {
    const node = await findNode(ctx, leaving, name)
    if (!node) return done
    // The pods of an unreachable machine are deleted together with its Node.
    if (!(await leaving.responds(name))) return done
    if (await isDrained(ctx, toMachineName(name))) {
      return getApplicationRecord(node)
        ? { state: 'todo', reason: applicationsPendingReason }
        : done
    }

    const intent = await queries.getDrainIntent(ctx)
    const preview = await previewDrain(ctx, toMachineName(name), intent)
    return withDisruptions({ ...removedFromFile, interrupts: ['pods'] }, preview)
  },
  run: async (ctx, name) => {
    const intent = await queries.getDrainIntent(ctx)

    try {
      await movePods(ctx, toMachineName(name), `leave/drain/${name}`, intent)
    } catch (error) {
      // No machine is removed unless all are drained.
      for (const node of intent.leaving ?? []) await rollBackCordon(ctx, node, removalReason, error)
      throw error
    }
  },
})

const buildStopServicesWork = (leaving: LeavingMachines, queries: CachedQueries): StepWork => ({
  observe: async (ctx, name) => {
    const canBeStopped = (await leaving.hasClusterParts(name)) && (await leaving.responds(name))
    if (!canBeStopped) return (await queries.blockIfRunning(ctx, name)) ?? done

    const refusal = await findBalancerRemovalBlocker(ctx, leaving, name)
    return refusal ? { state: 'blocked', problem: refusal } : removedFromFile
  },
  run: async (ctx, name) => {
    if (await findNode(ctx, leaving, name)) await stopDaemonPods(ctx, toMachineName(name))
    await leaveVipManagers(ctx, leaving, name)

    // The etcd member runs until it is removed, because the others may need its vote for the
    // removal.
    await leaving.fleet
      .machine(name)
      .sh(renderStopServingScript({ etcd: false }), { timeoutMs: stopServingTimeoutMs })
  },
})

const buildRemoveMemberWork = (leaving: LeavingMachines): StepWork => ({
  observe: async (ctx, name) => {
    const member = await findEtcdMember(ctx, leaving, name)
    return member ? removedFromFile : done
  },
  run: async (ctx, name) => {
    const member = await findEtcdMember(ctx, leaving, name)
    if (member) await removeMember(ctx, member)
  },
})

const buildCleanUpWork = (leaving: LeavingMachines): StepWork => ({
  observe: async (ctx, name) => {
    const hasLeftovers =
      (await findNode(ctx, leaving, name)) || (await leaving.hasClusterParts(name))
    return hasLeftovers ? removedFromFile : done
  },
  run: async (ctx, name) => {
    if (await leaving.hasClusterParts(name)) {
      await leaving.remove(name, ctx)
    } else if (!(await leaving.responds(name))) {
      const warning = problem(
        'left-machine-unreachable',
        { address: getAddress(leaving, name) },
        { machine: name, severity: 'warning' },
      )
      ctx.emit({ type: 'warned', problem: warning })
    }

    const node = await findNode(ctx, leaving, name)
    if (node) await deleteNode(ctx, toMachineName(name), node)
  },
})

/**
 * The steps that remove machines from the cluster, for the phases in
 * plan/machine-removal-phases.ts. For an unreachable machine, only its etcd member and its Node are
 * removed. If the cluster was never in service, only the machine itself is cleaned up.
 */
export const buildLeaveWork = (leaving: LeavingMachines): Record<string, StepWork> => {
  const queries = createCachedQueries(leaving)

  return {
    'leave/obstacles': buildObstaclesWork(leaving, queries),
    'leave/cordon': buildCordonWork(leaving),
    'leave/drain': buildDrainWork(leaving, queries),
    'leave/end': buildStopServicesWork(leaving, queries),
    'leave/retire': buildRemoveMemberWork(leaving),
    'leave/stop': buildCleanUpWork(leaving),
  }
}
