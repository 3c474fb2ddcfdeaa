import type { Plan } from '../../model/plan.js'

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
