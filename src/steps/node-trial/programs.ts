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

// The smoke test for new binaries. They reach a node in several steps, and are never rolled back.
// So the first step records the baseline, and the last one can only stop the rollout.

const readBaseline = async (
  ctx: StepContext,
  machine: string,
): Promise<NodeBaseline | undefined> => {
  if (!(await isOpen(ctx, machine, path))) return undefined

  const record = await ctx.fleet.machine(machine).read(path)
  return record ? (JSON.parse(record) as NodeBaseline) : undefined
}

const requireNoRegressions = (regressions: readonly string[], machine: string): void => {
  if (regressions.length > 0) {
    throw problemError('node-worse-with-programs', { reason: regressions.join('; ') }, { machine })
  }
}

/** Records a node's baseline before `work` interrupts its kubelet, unless an earlier step has. */
export const beginsTrial = (work: StepWork): StepWork => ({
  observe: work.observe,
  run: async (ctx, machine) => {
    const status = await work.observe(ctx, machine)
    const isAtRisk = status.state === 'todo' && status.interrupts?.includes('kubelet')
    const needsBaseline = isAtRisk && !(await isOpen(ctx, machine, path))

    if (needsBaseline && (await works(ctx, machine))) {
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
 * Compares the node with its baseline after `work`. Throws node-worse-with-programs on a
 * regression, and the next run then tests the node again.
 */
export const endsTrial = (work: StepWork): StepWork => ({
  observe: untilEvaluated(work, path),
  run: async (ctx, machine) => {
    const isPending = await isOpen(ctx, machine, path)
    const isOnlyTestLeft = isPending && (await work.observe(ctx, machine)).state === 'done'
    if (!isOnlyTestLeft) await work.run(ctx, machine)

    const baseline = await readBaseline(ctx, machine)
    if (!baseline) return

    requireNoRegressions(await harmSince(ctx, machine, baseline), machine)
    await close(ctx, machine, path)
  },
})

/** Like `withBinarySmokeTest`, for a step that comes last only on nodes that are not workers. */
export const endsTrialOfOthers = (work: StepWork): StepWork => {
  const testedWork = endsTrial(work)
  const selectWork = (ctx: StepContext, machine: string): StepWork =>
    pick(ctx.cluster.machines, machine).roles.includes('worker') ? work : testedWork

  return {
    observe: (ctx, machine) => selectWork(ctx, machine).observe(ctx, machine),
    run: (ctx, machine) => selectWork(ctx, machine).run(ctx, machine),
  }
}

/**
 * Like `withBinarySmokeTest`, but a worker on which new pods fail is cordoned instead of
 * uncordoned. Applications are tested after the uncordon, because they may need the node.
 */
export const endsTrialOfWorker = (uncordon: StepWork): StepWork => ({
  observe: untilEvaluated(uncordon, path),
  run: async (ctx, machine) => {
    const baseline = await readBaseline(ctx, machine)
    if (!baseline) return uncordon.run(ctx, machine)

    const bootRegressions = await harmToBoot(ctx, machine, baseline)
    const podRegressions = await harmToNewPods(ctx, machine, baseline)
    if (podRegressions.length > 0) {
      await markDrained(ctx, machine)
      await cordon(ctx, machine, cordonReasons.upgrade)
    } else {
      await uncordon.run(ctx, machine)
    }

    requireNoRegressions([...bootRegressions, ...podRegressions], machine)

    requireNoRegressions(await harmToApplications(ctx, machine, baseline), machine)
    await close(ctx, machine, path)
  },
})
