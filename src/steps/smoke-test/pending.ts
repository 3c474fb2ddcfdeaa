// A smoke test verifies a node after a change. It is pending as long as its record file exists on
// the machine, so an interrupted command cannot skip it.

import type { StepContext } from '../context.js'
import type { StepWork } from '../step.js'

/** Whether the kubelet runs and the API responds. Otherwise a change has nothing to break. */
export const isNodeWorking = async (ctx: StepContext, machine: string): Promise<boolean> =>
  (await ctx.facts(machine)).units['kubelet.service'] === 'active' &&
  (await ctx.api(5000)) !== undefined

export const isSmokeTestPending = async (
  ctx: StepContext,
  machine: string,
  recordPath: string,
): Promise<boolean> => recordPath in (await ctx.facts(machine)).files

export const clearSmokeTest = async (
  ctx: StepContext,
  machine: string,
  recordPath: string,
): Promise<void> => {
  await ctx.fleet.machine(machine).sh(`rm -f ${recordPath}`)
  ctx.invalidateCache(machine)
}

export const smokeTestPendingReason = 'the effect of its last change is not tested yet'

/** Keeps a step from being done while its smoke test is pending, so that the next node waits. */
export const observeUntilTested =
  (work: StepWork, recordPath: string): StepWork['observe'] =>
  async (ctx, machine) => {
    const status = await work.observe(ctx, machine)
    if (status.state === 'blocked') return status
    if (!(await isSmokeTestPending(ctx, machine, recordPath))) return status

    const stepInterrupts = status.state === 'todo' ? (status.interrupts ?? []) : []
    return {
      reason: smokeTestPendingReason,
      ...status,
      state: 'todo',
      interrupts: [...stepInterrupts, 'kubelet'],
    }
  }
