import { fallBackTo } from '../base/trace.js'
import type { MachineFacts } from '../model/observed.js'
import type { Loss } from '../model/plan.js'
import type { StepContext } from './context.js'
import type { StepStatus, StepWork } from './step.js'

export type PendingStatus = Extract<StepStatus, { state: 'todo' }>

/**
 * Adds losses to the status of a machine's pending step, in a cluster in service. A prediction is
 * cached as long as the machine's facts, and one that fails adds nothing. So the step has to look
 * again when it runs.
 */
export const withPredictedLosses = (
  observe: StepWork['observe'],
  predict: (ctx: StepContext, machine: string, status: PendingStatus) => Promise<Loss[]>,
): StepWork['observe'] => {
  const cache = new WeakMap<MachineFacts, Loss[]>()

  return async (ctx, machine) => {
    const status = await observe(ctx, machine)
    if (status.state !== 'todo' || !(await ctx.inService())) return status

    const facts = await ctx.facts(machine)
    const losses = cache.get(facts) ?? (await predict(ctx, machine, status).catch(fallBackTo([])))
    cache.set(facts, losses)
    if (losses.length === 0) return status

    return { ...status, losses: [...(status.losses ?? []), ...losses] }
  }
}
