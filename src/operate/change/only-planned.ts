import { type RetryOptions, until } from '../../base/until.js'
import type { Plan } from '../../model/plan.js'
import { problem } from '../../model/problem.js'
import { mayRun } from '../../plan/consequences.js'
import type { Step, StepStatus } from '../../steps/step.js'

/** A server that is late for a moment makes a step look open. */
const moment: RetryOptions = { everyMs: 1000, withinMs: 3000 }

/**
 * Blocks the steps that have become necessary, although the plan does not name them: no guard has
 * seen them. Waiting needs no permission.
 */
export const onlyPlanned = (
  steps: readonly Step[],
  plan: Pick<Plan, 'steps'>,
  patience = moment,
): Step[] => {
  const named = new Set(plan.steps.filter(mayRun).map(({ id }) => id))

  const observe = (step: Step): Promise<StepStatus> => {
    let reason = ''

    const unlessOpen = async (): Promise<StepStatus | undefined> => {
      const seen = await step.observe()
      if (seen.state !== 'todo') return seen
      reason = seen.reason
      return undefined
    }

    const where = step.machine === undefined ? {} : { machine: step.machine }
    return until(patience, unlessOpen, () => ({
      state: 'blocked',
      problem: problem('plan-outdated', { step: step.id, reason }, where),
    }))
  }

  return steps.map((step) =>
    step.awaits || named.has(step.id) ? step : { ...step, observe: () => observe(step) },
  )
}
