import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../drain/access.js'
import {
  type Assessment,
  assess,
  assessDrain,
  cordonReasons,
  type Departure,
} from '../drain/assess.js'
import { cordon, isCordoned, type Node, nodePath } from '../drain/cordon.js'
import { isDrained, requireDrainable } from '../drain/drain.js'
import { podsOn } from '../drain/pods.js'
import { readWorkloads } from '../drain/workloads.js'
import { retry } from '../etcd/access.js'
import { agreedMembers, memberAt } from '../etcd/members.js'
import { removeMember } from '../etcd/membership.js'
import type { Fleet } from '../machine/fleet.js'
import { type Cluster, type MachineSpec, nodes, workers } from '../model/cluster.js'
import { machineOfHost } from '../model/host-names.js'
import { repellingTaints } from '../model/node.js'
import { problem } from '../model/problem.js'
import type { StepContext } from './context.js'
import { leaveManager, whyBalancerStays } from './leaving-balancer.js'
import { movePods, stopDaemonPods, warnAbout } from './move-pods.js'
import { nodeOfNextHost } from './node-settings.js'
import type { StepStatus, StepWork } from './step.js'
import { signOfLife } from './still-runs.js'
import { stopServing, stopServingMs } from './stop-serving.js'

/** Reason for the cordon. If the file contains the machine again, `cluster/nodes` uncordons it. */
export const removalReason = cordonReasons.remove

export interface Leaving {
  machines: readonly MachineSpec[]
  /** Access to these machines. The fleet of the new cluster file does not include them. */
  fleet: Fleet
  /** Stops and removes all parts of the cluster on a machine. */
  remove: (machine: string, ctx: StepContext) => Promise<void>
  /**
   * False if a machine is gone for good. It is asked several times, because one late answer does
   * not mean that.
   */
  responds: (machine: string) => Promise<boolean>
  /** Whether a machine still has parts of the cluster. False if it does not respond. */
  isPart: (machine: string) => Promise<boolean>
  /** The clusters that may be running, the last complete one first. */
  running?: readonly Cluster[]
}

/**
 * A finalizer keeps a deleted node until its controller has cleaned up. The next host of the
 * machine needs the name, so it waits only 30 s.
 */
const waitForDeletion = async (
  ctx: StepContext & Pick<ApiAccess, 'clock'>,
  client: NodeClient,
  name: string,
  isNeeded: boolean,
): Promise<void> => {
  let finalizers: string[] = []

  const isGone = async (): Promise<true | undefined> => {
    const node = await client.find<Node>(nodePath(name))
    finalizers = (node?.metadata.finalizers ?? []) as string[]
    return node?.metadata.deletionTimestamp === undefined || undefined
  }

  if (
    await until<boolean>(
      { everyMs: 500, withinMs: 30_000, signal: ctx.signal, clock: ctx.clock },
      isGone,
      () => false,
    )
  ) {
    return
  }

  if (isNeeded) await client.patch(nodePath(name), { metadata: { finalizers: null } })
  const what = isNeeded
    ? 'removed these finalizers from the previous node'
    : 'the node stays until these finalizers are removed'
  warnAbout(ctx, name, finalizers, what)
}

/**
 * The steps for the phases in plan/machine-removal-phases.ts. For a machine that does not respond,
 * only its etcd member and its node are removed. If the cluster was never in service, only the
 * parts on the machine are removed.
 */
export const leaveWork = (leaving: Leaving): Record<string, StepWork> => {
  const { machines, fleet, remove, responds, isPart } = leaving
  const addressOf = (name: string): string =>
    machines.find((machine) => machine.name === name)?.address ?? ''

  /**
   * While two kubelets use one name, each of them writes its address to the node. So the address
   * alone does not show whose node it is.
   */
  const isReplaced = async (
    { cluster, facts, fleet }: StepContext,
    name: string,
  ): Promise<boolean> => {
    const successor = cluster.machines.find((machine) => machine.name === machineOfHost(name))
    // A lab has one machine of each name.
    if (!successor || fleet.isLab) return false

    return (
      (await facts(successor.name).catch(fallBackTo(undefined)))?.units['kubelet.service'] ===
      'active'
    )
  }

  /** Undefined if the node belongs to another host with the same name. */
  const findNode = async (ctx: StepContext, name: string): Promise<Node | undefined> => {
    if (!(await ctx.inService()) || (await isReplaced(ctx, name))) return undefined

    const node = await queryApiServer(ctx, (client) =>
      client.find<Node>(nodePath(machineOfHost(name))),
    )
    const address = node?.status?.addresses?.find(
      (candidate) => candidate.type === 'InternalIP',
    )?.address

    return address === undefined || address === addressOf(name) ? node : undefined
  }

  /**
   * Throws if no majority responds. A member that is stopped but stays on the list would cost the
   * others a vote.
   */
  const member = async (ctx: StepContext, name: string) => {
    if (!(await ctx.inService())) return undefined

    const { members } = await retry(
      ctx,
      name,
      'reading the member list',
      () => agreedMembers(ctx),
      30_000,
    )

    return memberAt(members, { address: addressOf(name) })
  }

  const done: StepStatus = { state: 'done' }
  const signs = new Map<string, Promise<string | undefined>>()

  /**
   * A machine that still runs, although it cannot be reached, would continue its pods and its load
   * balancer beside the others.
   */
  const blockIfRunning = async (
    ctx: StepContext,
    name: string,
  ): Promise<StepStatus | undefined> => {
    // The processes of a lab machine are known.
    if (ctx.fleet.isLab || !(await ctx.inService()) || (await responds(name))) return undefined

    const machine = machines.find((candidate) => candidate.name === name) as MachineSpec
    const sign =
      signs.get(name) ?? signOfLife(ctx, machine, (await findNode(ctx, name)) !== undefined)
    signs.set(name, sign)

    const found = await sign
    return found === undefined
      ? undefined
      : {
          state: 'blocked',
          problem: problem(
            'left-machine-runs',
            { address: machine.address, sign: found },
            { machine: name },
          ),
        }
  }

  const departureOf = async (ctx: StepContext): Promise<Departure> => {
    const found = await Promise.all(
      nodes({ ...ctx.cluster, machines: [...machines] }).map(({ name }) => findNode(ctx, name)),
    )
    const leaving = found.flatMap((node) => node?.metadata.name ?? [])

    // A tainted worker counts only when it has joined, because then the tolerations of each pod are
    // compared with it.
    const open = workers(ctx.cluster).filter((worker) => repellingTaints(worker).length === 0)
    return { how: 'remove', leaving, staying: open.map(({ name }) => name) }
  }

  /** Every node asks, and the answer takes a request for each of them. */
  const departures = new WeakMap<StepContext, Promise<Departure>>()

  const departure = (ctx: StepContext): Promise<Departure> => {
    const known = departures.get(ctx) ?? departureOf(ctx)
    departures.set(ctx, known)
    return known
  }

  /**
   * The pods of a machine that does not respond have stopped already. Its volumes are lost only
   * with its node.
   */
  const atStake = async (
    name: string,
    { losses, obstacles }: Assessment,
  ): Promise<Pick<Assessment, 'losses' | 'obstacles'>> =>
    (await responds(name))
      ? { losses, obstacles }
      : { losses: losses.filter(({ loses }) => loses === 'volume'), obstacles: [] }

  return {
    'leave/obstacles': {
      observe: async (ctx, name) => {
        if (!(await findNode(ctx, name))) return done

        const running = await blockIfRunning(ctx, name)
        if (running) return running

        const { losses, obstacles } = await atStake(
          name,
          await assessDrain(ctx, machineOfHost(name), await departure(ctx)),
        )
        if (obstacles[0]) return { state: 'blocked', problem: obstacles[0], losses }

        return losses.length === 0
          ? done
          : { state: 'todo', reason: 'applications depend on it', losses }
      },
      run: async (ctx, name) => {
        const assessment = assess(
          await readWorkloads(ctx),
          machineOfHost(name),
          await departure(ctx),
        )

        requireDrainable(await atStake(name, assessment), ctx.acceptLoss)
      },
    },
    'leave/cordon': {
      observe: async (ctx, name) => {
        const node = await findNode(ctx, name)
        return !node || isCordoned(node) ? done : { state: 'todo', reason: 'no longer in the file' }
      },
      run: async (ctx, name) => void (await cordon(ctx, machineOfHost(name), removalReason)),
    },
    'leave/drain': {
      observe: async (ctx, name) => {
        // The pods of a machine that does not respond are deleted together with its node.
        if (
          !(await findNode(ctx, name)) ||
          !(await responds(name)) ||
          (await isDrained(ctx, machineOfHost(name)))
        ) {
          return done
        }

        return { state: 'todo', reason: 'no longer in the file', interrupts: ['pods'] }
      },
      run: async (ctx, name) => {
        await movePods(ctx, machineOfHost(name), `leave/drain/${name}`, await departure(ctx))
      },
    },
    'leave/end': {
      observe: async (ctx, name) => {
        if (!(await isPart(name)) || !(await responds(name))) {
          return (await blockIfRunning(ctx, name)) ?? done
        }

        const refusal = await whyBalancerStays(ctx, leaving, name)
        return refusal
          ? { state: 'blocked', problem: refusal }
          : { state: 'todo', reason: 'no longer in the file' }
      },
      run: async (ctx, name) => {
        if (await findNode(ctx, name)) await stopDaemonPods(ctx, machineOfHost(name))
        await leaveManager(ctx, leaving, name)

        // The etcd member runs until it is removed, because the others may need its vote for the
        // removal.
        await fleet.machine(name).sh(stopServing({ etcd: false }), { timeoutMs: stopServingMs })
      },
    },
    'leave/retire': {
      observe: async (ctx, name) =>
        (await member(ctx, name)) ? { state: 'todo', reason: 'no longer in the file' } : done,
      run: async (ctx, name) => {
        const found = await member(ctx, name)
        if (found) await removeMember(ctx, found)
      },
    },
    'leave/stop': {
      observe: async (ctx, name) => {
        if ((await findNode(ctx, name)) || (await isPart(name))) {
          return { state: 'todo', reason: 'no longer in the file' }
        }
        return done
      },
      run: async (ctx, name) => {
        if (await isPart(name)) {
          await remove(name, ctx)
        } else if (!(await responds(name))) {
          ctx.emit({
            type: 'warned',
            problem: problem(
              'left-machine-unreachable',
              { address: addressOf(name) },
              { machine: name, severity: 'warning' },
            ),
          })
        }

        const node = await findNode(ctx, name)
        if (!node) return

        const successor = nodes(ctx.cluster).find(
          (candidate) => candidate.name === machineOfHost(name),
        )
        const next = successor && nodeOfNextHost(ctx.cluster, successor, node)

        await queryApiServer(ctx, async (client) => {
          await client.delete(nodePath(machineOfHost(name)))
          if (node.metadata.finalizers) {
            await waitForDeletion(ctx, client, machineOfHost(name), next !== undefined)
          }
          if (next) await client.create(next)

          // Kubernetes would wait a minute before it deletes the pods of a missing node.
          const pods = await podsOn(client, machineOfHost(name))
          await Promise.all(
            pods.map(({ metadata: { namespace, name: pod } }) =>
              client.delete(`/api/v1/namespaces/${namespace}/pods/${pod}`, { graceMs: 0 }),
            ),
          )
        })
      },
    },
  }
}
