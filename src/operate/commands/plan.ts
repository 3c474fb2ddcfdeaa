import type { Cluster } from '../../model/cluster.js'
import type { Plan } from '../../model/plan.js'
import { findTarget } from '../access/target.js'
import { preview } from '../change/path.js'
import type { PlanOptions } from '../options.js'
import { proposalToApply } from '../reconcile/apply.js'

/**
 * Returns the steps of `up` or `apply` in order, and what they would refuse, without running them.
 */
export const plan = async (
  file: string | undefined,
  options: PlanOptions,
): Promise<{ cluster: Cluster; plan: Plan }> => {
  const target = await findTarget(file, options.emit)
  const leaving = target.provider.provisioner ? 'any' : []
  const proposal = proposalToApply({ file, version: 'newer', leaving }, { addons: 'all' })

  return { cluster: target.cluster, plan: await preview(proposal, target, options) }
}
