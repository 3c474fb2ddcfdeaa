import { type RetryOptions, until } from '../../base/until.js'
import type { Plan } from '../../model/plan.js'
import { problem } from '../../model/problem.js'
import { mayRun } from '../../plan/consequences.js'
import type { Step, StepStatus } from '../../steps/step.js'

/**
 * A server that is briefly slow can make a completed step look pending, so retry before blocking
 * it.
 */
const defaultRetryOptions: Omit<RetryOptions, 'waitsFor'> = { everyMs: 1000, withinMs: 3000 }

/**
 * Blocks steps that have become necessary since the plan was made, because no guard has seen them.
 * Steps that only wait are always allowed.
 */
export const blockUnplannedSteps = (
  steps: readonly Step[],
  plan: Pick<Plan, 'steps'>,
  retryOptions = defaultRetryOptions,
): Step[] => {
  const plannedIds = new Set(plan.steps.filter(mayRun).map(({ id }) => id))

  const observeUnplanned = (step: Step): Promise<StepStatus> => {
    let reason = ''

    const pollStatus = async (): Promise<StepStatus | undefined> => {
      const status = await step.observe()
      if (status.state !== 'todo') return status

      reason = status.reason
      return undefined
    }

    const location = step.machine === undefined ? {} : { machine: step.machine }
    const waitsFor = `the step ${step.id} to match the plan`
    return until({ ...retryOptions, waitsFor }, pollStatus, () => ({
      state: 'blocked',
      problem: problem('plan-outdated', { step: step.id, reason }, location),
    }))
  }

  return steps.map((step) =>
    step.awaits || plannedIds.has(step.id)
      ? step
      : { ...step, observe: () => observeUnplanned(step) },
  )
}
