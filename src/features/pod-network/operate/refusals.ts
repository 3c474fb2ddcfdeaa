// The reasons against a change of the pod network, which cuts off all pods that run.

import { discardError } from '../../../base/trace.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Cluster } from '../../../model/cluster.js'
import { formatHint } from '../../../model/hint-context.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { BuildOptions } from '../../../operate/reconcile/plan/round.js'
import type { StepContext } from '../../../steps/context.js'
import { describePodNetworkChange, type PodNetworkChange, usesOwnPlugin } from '../model.js'
import type { NodeNetwork } from '../steps/nodes.js'
import { listUserObjects } from '../steps/workloads.js'

interface Obstacle {
  reason: string
  /** Follows "To use the new value,". */
  advice: string
}

export interface ObservedNetwork {
  /** The recorded clusters. */
  specs: readonly Cluster[]
  /** Of the nodes that respond. */
  networks: readonly NodeNetwork[]
  unreachableNodes: readonly string[]
  /** An earlier command has left the change unfinished. */
  hasBegun: boolean
}

const maxNamedObjects = 8
const moveWorkload = 'create another cluster and move the workload there'

/** The previous value is no way out of an unfinished change: going back is a change too. */
export const buildRefusal = (
  change: PodNetworkChange,
  { reason, advice }: Obstacle,
  { hasBegun = false } = {},
): Problem => {
  const start = hasBegun ? 'to finish the change' : 'set {field} to {was} again. To use {now}'
  const hint = formatHint(`${start}, ${advice}`, { ...change })

  return {
    ...problem('field-cannot-change', { ...change, reason }),
    diagnosis: { causes: [], hint },
  }
}

const findUserObjects = async (
  ctx: StepContext,
  observed: ObservedNetwork,
): Promise<Obstacle | undefined> => {
  const mayHaveServed = (await ctx.inService()) || (await ctx.api(1500)) !== undefined
  if (!mayHaveServed) return undefined

  const names = await queryApiServer<string[] | undefined, KubernetesClient>(
    ctx,
    (client) => listUserObjects(client, ctx.cluster, observed.specs),
    discardError,
  )
  if (!names) {
    // It had none when the change began, and the rest of the change may bring the API back.
    if (observed.hasBegun) return undefined

    return {
      reason: 'no API server responds, so it may have pods or volumes',
      advice: 'repair the control plane first',
    }
  }
  if (names.length === 0) return undefined

  const more = names.length > maxNamedObjects ? ` and ${names.length - maxNamedObjects} more` : ''
  return {
    reason: `it has ${names.slice(0, maxNamedObjects).join(', ')}${more}`,
    advice: `delete these objects first (a previous plugin: remove it from spec.addons), or ${moveWorkload}`,
  }
}

export const findObstacle = async (
  ctx: StepContext,
  observed: ObservedNetwork,
  { addons, goal }: BuildOptions,
): Promise<Obstacle | undefined> => {
  const { specs, networks, unreachableNodes } = observed
  if (specs.some(({ keep }) => keep) || networks.some(({ isAdopted }) => isAdopted)) {
    return { reason: 'quorate did not build it', advice: moveWorkload }
  }

  // An unfinished change must not keep `restore` and `recover` from bringing the API back.
  const isRepair = addons === 'none'
  if (isRepair && observed.hasBegun) return undefined

  if (addons !== 'all') {
    return { reason: 'this command does not change the pod network', advice: 'run {apply}' }
  }
  if (goal) {
    const advice = 'apply it separately from the other changes'
    return { reason: 'the file also changes machines or etcd', advice }
  }
  if (unreachableNodes.length > 0 && (await ctx.inService())) {
    const advice = 'start these machines, or remove them from the file'
    return { reason: `there is no response from ${unreachableNodes.join(', ')}`, advice }
  }

  return findUserObjects(ctx, observed)
}

/** The data of a backup includes the agents of its plugin, and the pod subnets of its nodes. */
export const validateBackupPlugin = (saved: Cluster, desired: Cluster): Problem[] => {
  if (usesOwnPlugin(saved) === usesOwnPlugin(desired)) return []

  const obstacle = {
    reason: 'the backup has another pod network',
    advice: 'restore a backup that was made with it',
  }
  return [buildRefusal(describePodNetworkChange(saved, desired), obstacle)]
}
