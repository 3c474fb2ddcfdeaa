// The steps that change the virtual IP setup across all load balancers. The manager (keepalived or
// Pacemaker) implements each change; src/virtual-ip/changes.ts documents the operations. In
// `interrupts`, `entry` is the API endpoint.

import { balancers } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import type { Task } from '../virtual-ip/changes.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { collectEffects } from './edits/compare.js'
import type { StepStatus, StepWork } from './step.js'
import {
  compareVipManagerFiles,
  createVipContext,
  listBalancerNames,
  listReachableBalancers,
} from './vip-context.js'

const invalidateBalancerFacts = (ctx: StepContext): void => {
  for (const name of [...listBalancerNames(ctx), ...ctx.previousBalancers]) {
    ctx.invalidateCache(name)
  }
}

const toStepStatus = (tasks: readonly (Task | undefined)[]): StepStatus => {
  const reasons = tasks.flatMap((task) => task?.reason ?? [])
  return reasons.length === 0 ? { state: 'done' } : { state: 'todo', reason: reasons.join('; ') }
}

const runTasks = async (ctx: StepContext, tasks: readonly (Task | undefined)[]): Promise<void> => {
  for (const task of tasks) await task?.run().finally(() => invalidateBalancerFacts(ctx))
}

const findManagersOnMachines = async (
  ctx: StepContext,
  names: readonly string[],
): Promise<VirtualIpManager[]> => {
  const hosts = await listReachableBalancers(ctx, names)
  return managers.filter(({ changes }) => hosts.some(({ facts }) => changes.isOn(facts)))
}

/** Managers that are still on a balancer, although the cluster file names another one. */
export const findPreviousVipManagers = async (ctx: StepContext): Promise<VirtualIpManager[]> =>
  (await findManagersOnMachines(ctx, listBalancerNames(ctx))).filter(
    (manager) => manager !== getVipManager(ctx.cluster),
  )

/** The problem that keeps balancers from leaving, if fewer would stay than the manager needs. */
export const findTooFewBalancersProblem = (
  { title, changes: { minRemainingBalancers: minimumCount } }: VirtualIpManager,
  stayingCount: number,
): Problem | undefined =>
  stayingCount < minimumCount
    ? problem('too-few-balancers-stay', {
        manager: title,
        staying: stayingCount,
        least: minimumCount,
      })
    : undefined

const planIntroduction = async (ctx: StepContext): Promise<(Task | undefined)[]> => {
  const manager = getVipManager(ctx.cluster)
  if (!manager || !(await ctx.inService())) return []

  return [await manager.changes.introduce?.(createVipContext(ctx, manager))]
}

/** Tells the running load balancers the addresses of new ones before those start. */
export const introduceBalancers: StepWork = {
  observe: async (ctx) => toStepStatus(await planIntroduction(ctx)),
  run: async (ctx) => runTasks(ctx, await planIntroduction(ctx)),
}

const planReleases = async (ctx: StepContext): Promise<(Task | undefined)[]> => {
  const previousHosts = await listReachableBalancers(ctx, ctx.previousBalancers)
  const runningManagers = await findManagersOnMachines(ctx, ctx.previousBalancers)

  return Promise.all(
    runningManagers.map((manager) =>
      manager.changes.release(createVipContext(ctx, manager), previousHosts),
    ),
  )
}

/**
 * Stops the virtual IP manager on machines that lose the balancer role, before the others drop them
 * as peers.
 */
export const releaseVirtualIp: StepWork = {
  observe: async (ctx) => {
    const runningManagers = await findManagersOnMachines(ctx, ctx.previousBalancers)
    const [refusal] = runningManagers.flatMap(
      (manager) => findTooFewBalancersProblem(manager, balancers(ctx.cluster).length) ?? [],
    )
    if (refusal) return { state: 'blocked', problem: refusal }

    const status = toStepStatus(await planReleases(ctx))
    return status.state === 'todo' ? { ...status, interrupts: ['entry'] } : status
  },
  run: async (ctx) => runTasks(ctx, await planReleases(ctx)),
}

/** Switches managers. The new one acquires the virtual IP before the previous one releases it. */
const handOver = async (
  ctx: StepContext,
  previousManager: VirtualIpManager,
  newManager: VirtualIpManager,
): Promise<void> => {
  const previousContext = createVipContext(ctx, previousManager)
  const listPreviousHosts = async () =>
    (await previousContext.balancers()).filter(({ facts }) => previousManager.changes.isOn(facts))

  const names = (await listPreviousHosts()).map(({ name }) => name)
  const newHolders = await newManager.changes.claim(
    createVipContext(ctx, newManager),
    async (host) => {
      if (names.includes(host.name)) await previousManager.changes.stepAside(previousContext, host)
    },
  )
  invalidateBalancerFacts(ctx)

  await previousManager.changes.retire(previousContext, await listPreviousHosts(), newHolders)
  invalidateBalancerFacts(ctx)
}

/**
 * The virtual IP changes that involve all balancers: replacing one manager with another, and
 * updating the manager's members and addresses.
 */
export const settleVirtualIp: StepWork = {
  observe: async (ctx) => {
    const manager = getVipManager(ctx.cluster)
    if (!manager) return { state: 'done' }

    const hosts = await listReachableBalancers(ctx, listBalancerNames(ctx))
    const managerHosts = hosts.filter(({ facts }) => manager.changes.isOn(facts))
    const comparisons = await Promise.all(
      managerHosts.map(({ facts }) => compareVipManagerFiles(ctx, facts)),
    )
    const effects = collectEffects(comparisons.flat())

    const [previous] = await findPreviousVipManagers(ctx)
    if (previous) {
      return {
        state: 'todo',
        reason: `${previous.title} hands the virtual IP over to ${manager.title}`,
        interrupts: ['entry'],
        ...effects,
      }
    }

    const status = toStepStatus([await manager.changes.settle(createVipContext(ctx, manager))])
    const unreachableNames = listBalancerNames(ctx).filter(
      (name) => !hosts.some((host) => host.name === name),
    )
    if (status.state === 'done' && unreachableNames.length > 0 && manager.changes.start) {
      return {
        state: 'todo',
        reason: `${unreachableNames.join(' and ')} not joined yet`,
        ...effects,
      }
    }

    return { ...status, ...effects }
  },
  run: async (ctx) => {
    const manager = getVipManager(ctx.cluster)
    if (!manager) return

    invalidateBalancerFacts(ctx)
    for (const previous of await findPreviousVipManagers(ctx)) {
      await handOver(ctx, previous, manager)
    }
    await runTasks(ctx, [await manager.changes.settle(createVipContext(ctx, manager))])
  },
}
