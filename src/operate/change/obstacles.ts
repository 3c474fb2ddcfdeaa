// Obstacles are leftovers that quorate does not manage, and that can stop a change halfway.

import type { Plan } from '../../model/plan.js'
import { describeUnmanagedNode } from '../../observe/stale-nodes.js'
import type { Intent } from './command.js'
import type { ChangeContext } from './context.js'
import { evaluateStrayManifests, observeStrayManifests } from './obstacles/manifests.js'
import { evaluateStaleNodes, observeUnmanagedNodes } from './obstacles/nodes.js'

const affectedKinds: readonly Intent['kind'][] = ['apply', 'restore', 'maintenance']

/**
 * Searches for obstacles while `buildPlan` runs. Adds those in the way of the plan to its refusals,
 * and warns of the others.
 */
export const planWithObstacles = async <Context extends ChangeContext>(
  context: Context,
  buildPlan: (context: Context) => Promise<Plan>,
): Promise<Plan> => {
  const { baseline, options } = context
  if (!baseline.served || !affectedKinds.includes(baseline.intent.kind)) return buildPlan(context)

  const [plan, manifests, nodes] = await Promise.all([
    buildPlan(context),
    observeStrayManifests(context),
    observeUnmanagedNodes(context),
  ])

  if (nodes.running.length > 0 && baseline.intent.kind === 'apply') {
    const names = nodes.running.map((node) => describeUnmanagedNode(baseline.cluster, node))
    const text = `nodes that are not in the cluster file stay unmanaged: ${names.join(', ')}`
    options.emit({ type: 'note', level: 'info', text })
  }

  const problems = [
    ...evaluateStrayManifests(baseline, plan, manifests),
    ...evaluateStaleNodes(baseline, plan, nodes),
  ]

  const refusals = [...(plan.refusals ?? [])]
  for (const problem of problems) {
    if (problem.severity === 'error') refusals.push(problem)
    else options.emit({ type: 'warned', problem })
  }

  return { ...plan, refusals }
}
