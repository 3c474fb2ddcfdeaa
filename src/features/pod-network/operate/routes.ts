import { isSameMachine, type MachineSpec, nodes } from '../../../model/cluster.js'
import type { Session } from '../../../operate/access/session.js'
import type { Contribution } from '../../../operate/change/contribution.js'
import type { BuildOptions } from '../../../operate/reconcile/plan/round.js'
import { readPossibleSpecs } from '../../../operate/state/applied.js'
import { getPodNetworkMode, usesOwnPlugin } from '../model.js'
import { buildRoutesStage } from '../plan.js'
import { addRoutesToNewNodes } from '../steps/routes.js'

/**
 * Adds the phase that routes to new nodes before they get pods. A restore and a change of the pod
 * network interrupt all pods anyway.
 */
export const contributeRoutesToNewNodes = async (
  { cluster, state }: Pick<Session, 'cluster' | 'state'>,
  { restore }: BuildOptions,
): Promise<Contribution> => {
  const specs = await readPossibleSpecs(state)
  const [running] = specs
  if (!running || restore || usesOwnPlugin(cluster)) return {}
  if (specs.some((spec) => getPodNetworkMode(spec) !== getPodNetworkMode(cluster))) return {}

  const isRunning = (node: MachineSpec): boolean =>
    nodes(running).some((other) => isSameMachine(node, other))
  if (nodes(cluster).every(isRunning)) return {}

  return {
    stages: [buildRoutesStage(nodes(cluster).filter(isRunning))],
    work: { 'pod-network/routes': addRoutesToNewNodes },
  }
}
