import { balancers } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import type { Task } from '../virtual-ip/changes.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'
import { balancerNames, differentManagersFiles, responding, siteOf } from './balancer-site.js'
import type { StepContext } from './context.js'
import { effectsOf } from './edits/compare.js'
import type { StepStatus, StepWork } from './step.js'

const forgetBalancers = (ctx: StepContext): void => {
  for (const name of [...balancerNames(ctx), ...ctx.previousBalancers]) ctx.forget(name)
}

const seenOf = (tasks: readonly (Task | undefined)[]): StepStatus => {
  const reasons = tasks.flatMap((task) => task?.reason ?? [])
  return reasons.length === 0 ? { state: 'done' } : { state: 'todo', reason: reasons.join('; ') }
}

const runAll = async (ctx: StepContext, tasks: readonly (Task | undefined)[]): Promise<void> => {
  for (const task of tasks) await task?.run().finally(() => forgetBalancers(ctx))
}

const presentOn = async (
  ctx: StepContext,
  names: readonly string[],
): Promise<VirtualIpManager[]> => {
  const found = await responding(ctx, names)
  return managers.filter(({ changes }) => found.some(({ facts }) => changes.isOn(facts)))
}

/** Managers that are still on a balancer, although the cluster file names another one. */
export const previousManagers = async (ctx: StepContext): Promise<VirtualIpManager[]> =>
  (await presentOn(ctx, balancerNames(ctx))).filter(
    (manager) => manager !== getVipManager(ctx.cluster),
  )

/** The reason why no balancer may leave a manager while only this number of balancers stay. */
export const tooFewStay = (
  { title, changes: { leastStaying: least } }: VirtualIpManager,
  staying: number,
): Problem | undefined =>
  staying < least
    ? problem('too-few-balancers-stay', { manager: title, staying, least })
    : undefined

const introduction = async (ctx: StepContext): Promise<(Task | undefined)[]> => {
  const manager = getVipManager(ctx.cluster)
  return manager && (await ctx.inService())
    ? [await manager.changes.introduce?.(siteOf(ctx, manager))]
    : []
}

/** Tells the running load balancers the addresses of new ones before those start. */
export const introduceBalancers: StepWork = {
  observe: async (ctx) => seenOf(await introduction(ctx)),
  run: async (ctx) => runAll(ctx, await introduction(ctx)),
}

const releases = async (ctx: StepContext): Promise<(Task | undefined)[]> => {
  const previous = await responding(ctx, ctx.previousBalancers)
  return Promise.all(
    (await presentOn(ctx, ctx.previousBalancers)).map((manager) =>
      manager.changes.release(siteOf(ctx, manager), previous),
    ),
  )
}

/**
 * Stops the manager of the virtual IP on machines that lose the role, before the others forget
 * them.
 */
export const releaseVirtualIp: StepWork = {
  observe: async (ctx) => {
    const present = await presentOn(ctx, ctx.previousBalancers)
    const [refusal] = present.flatMap(
      (manager) => tooFewStay(manager, balancers(ctx.cluster).length) ?? [],
    )
    if (refusal) return { state: 'blocked', problem: refusal }

    const seen = seenOf(await releases(ctx))
    return seen.state === 'todo' ? { ...seen, interrupts: ['entry'] } : seen
  },
  run: async (ctx) => runAll(ctx, await releases(ctx)),
}

/** The new manager has the virtual IP before the previous one lets go. */
const handOver = async (
  ctx: StepContext,
  from: VirtualIpManager,
  to: VirtualIpManager,
): Promise<void> => {
  const previous = siteOf(ctx, from)
  const left = async () =>
    (await previous.balancers()).filter(({ facts }) => from.changes.isOn(facts))

  const names = (await left()).map(({ name }) => name)
  const keeping = await to.changes.claim(siteOf(ctx, to), async (host) => {
    if (names.includes(host.name)) await from.changes.stepAside(previous, host)
  })
  forgetBalancers(ctx)
  await from.changes.retire(previous, await left(), keeping)
  forgetBalancers(ctx)
}

/**
 * What needs all balancers: a manager replaces another one, and gets its members and its addresses.
 */
export const settleVirtualIp: StepWork = {
  observe: async (ctx) => {
    const manager = getVipManager(ctx.cluster)
    if (!manager) return { state: 'done' }

    const all = await responding(ctx, balancerNames(ctx))
    const present = all.filter(({ facts }) => manager.changes.isOn(facts))
    const effects = effectsOf(
      (await Promise.all(present.map(({ facts }) => differentManagersFiles(ctx, facts)))).flat(),
    )
    const [previous] = await previousManagers(ctx)
    if (previous) {
      return {
        state: 'todo',
        reason: `${previous.title} hands the virtual IP over to ${manager.title}`,
        interrupts: ['entry'],
        ...effects,
      }
    }

    const seen = seenOf([await manager.changes.settle(siteOf(ctx, manager))])
    const silent = balancerNames(ctx).filter((name) => !all.some((one) => one.name === name))
    if (seen.state === 'done' && silent.length > 0 && manager.changes.start) {
      return { state: 'todo', reason: `${silent.join(' and ')} not joined yet`, ...effects }
    }

    return { ...seen, ...effects }
  },
  run: async (ctx) => {
    const manager = getVipManager(ctx.cluster)
    if (!manager) return

    forgetBalancers(ctx)
    for (const previous of await previousManagers(ctx)) await handOver(ctx, previous, manager)
    await runAll(ctx, [await manager.changes.settle(siteOf(ctx, manager))])
  },
}
