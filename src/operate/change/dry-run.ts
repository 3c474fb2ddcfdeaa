import type { Plan } from '../../model/plan.js'
import { ProblemError } from '../../model/problem.js'

/**
 * Carries the plan of a dry run. It is thrown at the point where the command would start to change
 * something, so that no caller can mistake the plan for a result.
 */
export class DryRun extends Error {
  override readonly name = 'DryRun'
  readonly plan: Plan

  constructor(plan: Plan) {
    super('a dry run has no result')
    this.plan = plan
  }
}

/** Returns the plan with the problems that `check` throws as its refusals. */
export const withThrownRefusals = async (
  plan: Plan,
  check: () => Promise<unknown>,
): Promise<Plan> => {
  try {
    await check()
    return plan
  } catch (error) {
    const errors: unknown[] = error instanceof AggregateError ? error.errors : [error]
    if (!errors.every((cause) => cause instanceof ProblemError)) throw error

    return { ...plan, refusals: errors.map(({ problem }) => problem) }
  }
}

/** Returns the plan of a command that was started with `dryRun`. */
export const catchDryRun = async (command: Promise<unknown>): Promise<Plan> => {
  try {
    await command
  } catch (error) {
    if (error instanceof DryRun) return error.plan
    throw error
  }

  throw new Error('the command ignored --dry-run')
}
