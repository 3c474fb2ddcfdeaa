import { isDeepStrictEqual } from 'node:util'
import { discardError } from '../../base/trace.js'
import type { Plan } from '../../model/plan.js'
import type { Problem } from '../../model/problem.js'
import type { CommandOptions, Permissions } from '../options.js'
import type { Proposal } from './command.js'
import type { ChangeContext } from './context.js'
import { runPlanGuards } from './guards.js'
import { planWithObstacles } from './obstacles.js'

/** A plan with all reasons to refuse it: those of the guards, and the command's own. */
type GuardedPlan = Plan & { refusals: Problem[] }

/**
 * Validates and plans a command, and runs the guards. Only a preview gets steps if the validation
 * fails, or if the cluster has never been in service, so that nobody depends on it.
 */
export const planProposal = async <Options extends CommandOptions & Permissions>(
  { plan, validate }: Proposal<Options>,
  context: ChangeContext<Options>,
  { isPreview }: { isPreview: boolean },
): Promise<GuardedPlan> => {
  const { baseline, options } = context
  const problems = (await validate?.(context)) ?? []

  const guard = (unguardedPlan: Plan): GuardedPlan => {
    const refusals = [...problems, ...(unguardedPlan.refusals ?? [])]
    return {
      ...unguardedPlan,
      refusals: runPlanGuards(baseline, { ...unguardedPlan, refusals }, options),
    }
  }

  if (plan && baseline.served && problems.length === 0) {
    return guard(await planWithObstacles(context, plan))
  }

  const cluster = baseline.cluster.name
  const emptyPlan = guard({ v: 1, cluster, stages: [], steps: [], batches: [] })
  if (!plan || !isPreview) return emptyPlan

  // The real command ends with the refusals found so far, so nothing in the steps may hide them.
  try {
    return withRefusalsFirst(guard(await planWithObstacles(context, plan)), emptyPlan.refusals)
  } catch (error) {
    if (emptyPlan.refusals.length === 0 || options.signal.aborted) throw error

    discardError(error)
    return emptyPlan
  }
}

/** The first refusal decides the exit status. */
const withRefusalsFirst = (plan: GuardedPlan, first: readonly Problem[]): GuardedPlan => {
  const others = plan.refusals.filter(
    (refusal) => !first.some((other) => isDeepStrictEqual(refusal, other)),
  )

  return { ...plan, refusals: [...first, ...others] }
}
