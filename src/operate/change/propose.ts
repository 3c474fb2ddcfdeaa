import type { Plan } from '../../model/plan.js'
import type { CommandOptions } from '../options.js'
import type { Proposal } from './command.js'
import type { Context } from './context.js'

/**
 * The plan of a command, with its own findings as refusals. Nobody depends on a cluster that never
 * served, so only a preview plans its steps.
 */
export const planOf = async <Options extends CommandOptions>(
  { plan, validate }: Proposal<Options>,
  context: Context<Options>,
  { isPreview }: { isPreview: boolean },
): Promise<Plan> => {
  const { cluster, served } = context.baseline
  const empty: Plan = { v: 1, cluster: cluster.name, stages: [], steps: [], batches: [] }
  const refusals = (await validate?.(context)) ?? []
  const hasSteps = plan !== undefined && (isPreview || (served && refusals.length === 0))

  return { ...(hasSteps ? await plan(context) : empty), refusals }
}
