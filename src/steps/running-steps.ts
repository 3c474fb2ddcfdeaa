// Counts the steps of a command that are changing something right now.

import type { StepContext } from './context.js'

const counts = new WeakMap<StepContext, number>()

export const whileChanging = async (
  ctx: StepContext,
  change: () => Promise<void>,
): Promise<void> => {
  const add = (count: number): unknown => counts.set(ctx, (counts.get(ctx) ?? 0) + count)

  add(1)
  await change().finally(() => add(-1))
}

/** While a step runs, no failure is final: that step, or one after it, may be the repair. */
export const isAnyStepChanging = (ctx: StepContext): boolean => Boolean(counts.get(ctx))
