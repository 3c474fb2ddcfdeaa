import type { Plan } from '../../model/plan.js'

/**
 * Ends a command with the option `dryRun` where it would begin to change something. So no command
 * can mistake the plan for its result.
 */
export class DryRun extends Error {
  override readonly name = 'DryRun'
  readonly plan: Plan

  constructor(plan: Plan) {
    super('a dry run has no result')
    this.plan = plan
  }
}
