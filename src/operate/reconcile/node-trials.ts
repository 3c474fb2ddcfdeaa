import { isDeepStrictEqual } from 'node:util'
import { keepsPrograms } from '../../features/takeover/model.js'
import type { Cluster } from '../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../model/node.js'
import { trialPaths } from '../../steps/node-trial/record.js'
import { onTrial, withoutTrial } from '../../steps/node-trial/trial.js'
import type { StepWork } from '../../steps/step.js'
import type { Session } from '../access/session.js'
import type { Contribution } from '../change/contribution.js'
import { possibleFiles } from '../state/applied.js'

/** If one of these changes, a node works again only after further steps, and its previous configuration may not work any more. */
const foundationOf = (cluster: Cluster): unknown[] => [
  cluster.kubernetesVersion,
  cluster.balancer,
  cluster.endpoint.address,
  cluster.endpoint.port,
  cluster.network.plugin.kind,
  hasCoredns(cluster),
  hasKubeProxy(cluster),
  keepsPrograms(cluster),
]

/** In a cluster in service, each node has to work with its new settings before the next one gets them. */
export const nodeTrials = async ({ cluster, ctx, state }: Session): Promise<Contribution> => {
  const keepsFoundation = (await possibleFiles(state)).every((file) => isDeepStrictEqual(foundationOf(file), foundationOf(cluster)))
  const wrap = keepsFoundation && !ctx.adopted?.machines.size && (await ctx.inService()) ? onTrial : withoutTrial
  return { around: Object.fromEntries(Object.entries(trialPaths).map(([phase, path]) => [phase, (work: StepWork) => wrap(work, path)])) }
}
