import type { Plan } from '../../model/plan.js'
import type { CommandOptions } from '../options.js'
import type { Proposal } from './command.js'
import type { ChangeContext } from './context.js'

/**
 * Validates and plans a command. Validation problems become the plan's refusals. Nobody depends on
 * a cluster that has never been in service, so its steps are planned only for a preview.
 */
export const planProposal = async <Options extends CommandOptions>(
  { plan, validate }: Proposal<Options>,
  context: ChangeContext<Options>,
  { isPreview }: { isPreview: boolean },
): Promise<Plan> => {
  const { cluster, served: isInService } = context.baseline
  const refusals = (await validate?.(context)) ?? []

  const needsSteps = isPreview || (isInService && refusals.length === 0)
  if (plan && needsSteps) return { ...(await plan(context)), refusals }

  return { v: 1, cluster: cluster.name, stages: [], steps: [], batches: [], refusals }
}
