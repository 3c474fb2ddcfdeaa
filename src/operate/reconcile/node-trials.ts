import { isDeepStrictEqual } from 'node:util'
import { keepsPrograms } from '../../features/takeover/model.js'
import type { Cluster } from '../../model/cluster.js'
import { onTrial } from '../../steps/node-trial/trial.js'
import type { Session } from '../access/session.js'
import type { Contribution } from '../change/contribution.js'
import { possibleFiles } from '../state/applied.js'

/** If one of these changes, a node works again only after further steps, and its previous configuration may not work any more. */
const foundationOf = (cluster: Cluster): unknown[] => [
  cluster.kubernetesVersion,
  cluster.balancer,
  cluster.endpoint.address,
  cluster.endpoint.port,
  keepsPrograms(cluster),
]

/** In a cluster in service, each node has to work with its new settings before the next one gets them. */
export const nodeTrials = async ({ cluster, ctx, state }: Session): Promise<Contribution> => {
  const keepsFoundation = (await possibleFiles(state)).every((file) => isDeepStrictEqual(foundationOf(file), foundationOf(cluster)))
  if (!keepsFoundation || ctx.adopted?.machines.size || !(await ctx.inService())) return {}
  return { around: { 'machines/configure': onTrial, 'control-plane/start': onTrial } }
}
