// Puts the removal of CoreDNS, kube-proxy or MetalLB after the add-ons that may replace them.

import { fallBackTo } from '../../../base/trace.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Session } from '../../../operate/access/session.js'
import type { Contribution } from '../../../operate/change/contribution.js'
import { readPossibleSpecs } from '../../../operate/state/applied.js'
import { declareObjects } from '../../../steps/cluster-objects.js'
import type { StepWork } from '../../../steps/step.js'
import { getPodNetworkMode } from '../../pod-network/model.js'
import { componentRemovalStage } from '../plan.js'
import {
  disablesReplaceableComponent,
  hasReplaceableLeftovers,
  prepareRemovals,
  removeComponents,
  withComponentRemoval,
} from '../steps/disabled-components.js'

type Scope = Pick<Session, 'cluster' | 'state' | 'ctx'>

const mayReplaceComponent = async ({ cluster, state, ctx }: Scope): Promise<boolean> => {
  const { manifests = [], charts = [] } = cluster.addons ?? {}
  const specs = await readPossibleSpecs(state)
  if (manifests.length + charts.length === 0 || specs.length === 0) return false

  // No pod works during a change of the pod network, so there is nothing to keep serving.
  if (specs.some((spec) => getPodNetworkMode(spec) !== getPodNetworkMode(cluster))) return false
  if (specs.some((spec) => disablesReplaceableComponent(spec, cluster))) return true

  // A command that deletes nothing may have recorded the file.
  if (!(await ctx.api(1500))) return false
  return queryApiServer(
    ctx,
    (client) => hasReplaceableLeftovers(ctx, client),
    () => false,
  )
}

/** Errors are ignored, because the step that removes the components reports them. */
const withHandover = (work: StepWork): StepWork => ({
  observe: work.observe,
  run: async (ctx, machine) => {
    await prepareRemovals(ctx, { deletes: false }).catch(fallBackTo(undefined))
    await work.run(ctx, machine)
  },
})

/**
 * Adds a phase for the removal, if a manifest or a chart may replace a disabled component. A
 * component that is in the way of an add-on is still removed with the cluster objects.
 */
export const contributeComponentRemoval = async (scope: Scope): Promise<Contribution> => {
  if (!(await mayReplaceComponent(scope))) return {}

  return {
    stages: [componentRemovalStage],
    work: {
      'cluster/objects': withComponentRemoval(declareObjects, 'before-addons'),
      'addons/replaced': removeComponents('after-addons'),
    },
    around: { 'addons/manifests': withHandover },
  }
}
