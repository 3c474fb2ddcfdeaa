import type { Cluster } from '../../model/cluster.js'
import type { Plan } from '../../model/plan.js'
import { findTarget } from '../access/find-target.js'
import { previewChange } from '../change/path.js'
import { withDefaultsIfNew } from '../defaults/switch-on.js'
import type { PlanOptions } from '../options.js'
import { buildApplyProposal } from '../reconcile/apply.js'

/**
 * Returns the steps of `up` or `apply` in order, and what they would refuse, without running them.
 */
export const plan = async (
  file: string | undefined,
  options: PlanOptions,
): Promise<{ cluster: Cluster; plan: Plan }> => {
  const target = await withDefaultsIfNew(await findTarget(file, options.emit))
  const leaving = target.provider.provisioner ? 'any' : []
  const proposal = buildApplyProposal(
    { file, version: 'newer', leaving },
    { addons: 'all', withDefaults: true },
  )

  return { cluster: target.cluster, plan: await previewChange(proposal, target, options) }
}
