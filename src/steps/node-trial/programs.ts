import { cordonReasons } from '../../drain/assess.js'
import { cordon } from '../../drain/cordon.js'
import { pick } from '../../machine/ssh-fleet.js'
import { problemError } from '../../model/problem.js'
import type { StepContext } from '../context.js'
import { markDrained } from '../drain.js'
import type { StepWork } from '../step.js'
import {
  baselineOf,
  harmSince,
  harmToApplications,
  harmToBoot,
  harmToNewPods,
  type NodeBaseline,
} from './effects.js'
import { close, isOpen, untilEvaluated, works } from './open.js'
import { programsTrialPath as path } from './record.js'

// New programs reach a node in several steps, and are never rolled back. So the trial begins in the
// first step, and the last one can only stop the change.

const openTrial = async (ctx: StepContext, machine: string): Promise<NodeBaseline | undefined> => {
  const record = (await isOpen(ctx, machine, path)) && (await ctx.fleet.machine(machine).read(path))
  return record ? (JSON.parse(record) as NodeBaseline) : undefined
}

const stopIf = (harm: readonly string[], machine: string): void => {
  if (harm.length > 0) {
    throw problemError('node-worse-with-programs', { reason: harm.join('; ') }, { machine })
  }
}

/** Records what a node can do before `work` interrupts its kubelet, unless an earlier step has. */
export const beginsTrial = (work: StepWork): StepWork => ({
  observe: work.observe,
  run: async (ctx, machine) => {
    const seen = await work.observe(ctx, machine)
    const isAtRisk = seen.state === 'todo' && seen.interrupts?.includes('kubelet')
    if (isAtRisk && !(await isOpen(ctx, machine, path)) && (await works(ctx, machine))) {
      const baseline = await baselineOf(ctx, machine, { withPod: true })
      ctx.signal?.throwIfAborted()
      await ctx.fleet
        .machine(machine)
        .write([{ path, content: JSON.stringify(baseline), mode: 0o600 }])
      ctx.forget(machine)
    }

    await work.run(ctx, machine)
  },
})

/**
 * Evaluates the node after `work`. Throws node-worse-with-programs, and then the next run evaluates
 * it again.
 */
export const endsTrial = (work: StepWork): StepWork => ({
  observe: untilEvaluated(work, path),
  run: async (ctx, machine) => {
    if (
      !(await isOpen(ctx, machine, path)) ||
      (await work.observe(ctx, machine)).state !== 'done'
    ) {
      await work.run(ctx, machine)
    }

    const baseline = await openTrial(ctx, machine)
    if (!baseline) return

    stopIf(await harmSince(ctx, machine, baseline), machine)
    await close(ctx, machine, path)
  },
})

/** For a step that is the last one only on nodes without the role `worker`. */
export const endsTrialOfOthers = (work: StepWork): StepWork => {
  const judging = endsTrial(work)
  const workOn = (ctx: StepContext, machine: string): StepWork =>
    pick(ctx.cluster.machines, machine).roles.includes('worker') ? work : judging

  return {
    observe: (ctx, machine) => workOn(ctx, machine).observe(ctx, machine),
    run: (ctx, machine) => workOn(ctx, machine).run(ctx, machine),
  }
}

/**
 * Like `endsTrial`, but a worker on which new pods fail is cordoned instead of opened by
 * `uncordon`. Its applications may need it open.
 */
export const endsTrialOfWorker = (uncordon: StepWork): StepWork => ({
  observe: untilEvaluated(uncordon, path),
  run: async (ctx, machine) => {
    const baseline = await openTrial(ctx, machine)
    if (!baseline) return uncordon.run(ctx, machine)

    const ofBoot = await harmToBoot(ctx, machine, baseline)
    const ofPods = await harmToNewPods(ctx, machine, baseline)
    if (ofPods.length > 0) {
      await markDrained(ctx, machine)
      await cordon(ctx, machine, cordonReasons.upgrade)
    } else {
      await uncordon.run(ctx, machine)
    }

    stopIf([...ofBoot, ...ofPods], machine)

    stopIf(await harmToApplications(ctx, machine, baseline), machine)
    await close(ctx, machine, path)
  },
})
