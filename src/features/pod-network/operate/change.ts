import { fallBackTo } from '../../../base/trace.js'
import { type Cluster, isSameMachine, nodes } from '../../../model/cluster.js'
import { ProblemError } from '../../../model/problem.js'
import type { Session } from '../../../operate/access/session.js'
import type { Contribution } from '../../../operate/change/contribution.js'
import type { BuildOptions } from '../../../operate/reconcile/plan/round.js'
import { listUnfinishedSpecs, readApplied, readIntended } from '../../../operate/state/applied.js'
import type { StepWork } from '../../../steps/step.js'
import {
  describePodNetworkChange,
  getPodNetworkMode,
  type PodNetworkChange,
  usesOwnPlugin,
} from '../model.js'
import { podNetworkStage } from '../plan.js'
import { cleanNode, markNode, readNodeNetwork, unmarkNode } from '../steps/nodes.js'
import { recreatePods, removeAgents } from '../steps/pods.js'
import { buildRefusal, findObstacle, type ObservedNetwork } from './refusals.js'

/** Includes the attempts at a first build that never had an API server. */
const readSpecs = async ({ state }: Session): Promise<Cluster[]> => {
  const [applied, intended] = await Promise.all([readApplied(state), readIntended(state)])
  return [...(applied ? [applied.cluster] : []), ...listUnfinishedSpecs(intended)]
}

const observeNetwork = async (
  { cluster, fleet }: Session,
  specs: readonly Cluster[],
): Promise<ObservedNetwork> => {
  const recordedNodes = specs.flatMap(nodes)
  const names = nodes(cluster)
    .filter((node) => recordedNodes.some((other) => isSameMachine(node, other)))
    .map(({ name }) => name)

  const responses = await Promise.all(
    names.map((name) => readNodeNetwork(fleet.machine(name)).catch(fallBackTo(undefined))),
  )

  const networks = responses.filter((network) => network !== undefined)
  const unreachableNodes = names.filter((_, i) => !responses[i])

  // Only `up` starts the machines of a lab. After an attempt, it would be refused with both files.
  const wasAttempted = specs.map(getPodNetworkMode).includes(getPodNetworkMode(cluster))
  if (fleet.isLab && wasAttempted && unreachableNodes.length > 0) {
    return { specs, networks, unreachableNodes: [], hasBegun: true }
  }

  const hasBegun = networks.some(({ mode }) => mode === 'changing')
  return { specs, networks, unreachableNodes, hasBegun }
}

/**
 * The records also differ after a command that stopped before or after this stage, so the nodes
 * decide. Without any, only a restore is sure to start afresh.
 */
const needsChange = (
  cluster: Cluster,
  { networks }: ObservedNetwork,
  { replacesData }: BuildOptions,
): boolean => {
  const modes = networks.flatMap(({ mode }) => mode ?? [])
  if (modes.length === 0) return !replacesData

  return modes.some((mode) => mode !== getPodNetworkMode(cluster))
}

const buildWork = (
  { field, was, now }: PodNetworkChange,
  specs: readonly Cluster[],
): Record<string, StepWork> => {
  const reason = `${field} changes from ${was} to ${now}`
  const observe: StepWork['observe'] = async () => ({ state: 'todo', reason })
  const mayHavePlugin = specs.some(usesOwnPlugin)

  return {
    'pod-network/begin': { observe, run: markNode },
    'pod-network/agents': { observe, run: (ctx) => removeAgents(ctx, specs) },
    'pod-network/clean': { observe, run: (ctx, node) => cleanNode(ctx, node, { mayHavePlugin }) },
    'pod-network/pods': { observe, run: (ctx) => recreatePods(ctx, specs) },
    'pod-network/end': { observe, run: unmarkNode },
  }
}

/**
 * Adds the phases that move the nodes to another pod network. Throws field-cannot-change if that
 * could harm the user: for the plan, and again just before the first step.
 */
export const contributePodNetworkChange = async (
  session: Session,
  options: BuildOptions,
): Promise<Contribution> => {
  const { cluster, ctx } = session
  const specs = await readSpecs(session)
  const previous = specs.findLast((spec) => getPodNetworkMode(spec) !== getPodNetworkMode(cluster))
  if (!previous) return {}

  const observed = await observeNetwork(session, specs)
  if (!needsChange(cluster, observed, options)) return {}

  const change = describePodNetworkChange(previous, cluster)
  const obstacle = await findObstacle(ctx, observed, options)
  if (obstacle) {
    throw new ProblemError(buildRefusal(change, obstacle, observed))
  }

  return { stages: [podNetworkStage], work: buildWork(change, specs) }
}
