import type { StepContext } from '../context.js'
import type { StepWork } from '../step.js'

/** A node that does not work has nothing to lose. */
export const works = async (ctx: StepContext, machine: string): Promise<boolean> =>
  (await ctx.facts(machine)).units['kubelet.service'] === 'active' &&
  (await ctx.api(5000)) !== undefined

export const isOpen = async (ctx: StepContext, machine: string, path: string): Promise<boolean> =>
  path in (await ctx.facts(machine)).files

export const close = async (ctx: StepContext, machine: string, path: string): Promise<void> => {
  await ctx.fleet.machine(machine).sh(`rm -f ${path}`)
  ctx.forget(machine)
}

export const notEvaluated = 'the effect of its last change is not tested yet'

/** A step is not done while its trial is open, and the next node waits for it. */
export const untilEvaluated =
  (work: StepWork, path: string): StepWork['observe'] =>
  async (ctx, machine) => {
    const seen = await work.observe(ctx, machine)
    if (seen.state === 'blocked' || !(await isOpen(ctx, machine, path))) return seen
    const interrupts = [...((seen.state === 'todo' && seen.interrupts) || []), 'kubelet' as const]
    return { reason: notEvaluated, ...seen, state: 'todo', interrupts }
  }
