// Clouds replace Nodes, and autoscalers add and remove them. A Node is therefore known by its UID,
// and one that is gone can be made up for by a new one with the same roles.

import type { KubernetesClient } from '../../client/kubernetes.js'
import type { Node } from '../../client/kubernetes-node.js'
import type { NodeIdentity, NodesBeforeLoss } from '../faults/power/power-records.js'
import type { NodeFate, ReplacementSource } from '../faults/power/restore-power.js'
import { type ApiState, isBeingRemoved, listReadyNames, readApiState } from './api-state.js'
import { listMachines } from './cluster.js'

export const identifyNodes = (state: ApiState): NodeIdentity[] =>
  listMachines(state).map(({ name, roles }, i) => ({
    name,
    uid: state.nodes[i]?.metadata.uid ?? name,
    roles,
  }))

/** Whether a control plane is also a worker depends on taints, which can be set later. */
const canReplace = (newcomer: NodeIdentity, { roles }: NodeIdentity): boolean => {
  const specialRoles = roles.filter((role) => role !== 'worker')
  return (specialRoles.length > 0 ? specialRoles : roles).every((role) =>
    newcomer.roles.includes(role),
  )
}

/**
 * Gives each of the `lost` Nodes a different newcomer, as far as there are any. A Node of the same
 * name comes first, then one whose name is in `ready`. The keys are the names of the lost Nodes.
 */
export const assignReplacements = (
  lost: readonly NodeIdentity[],
  newcomers: readonly NodeIdentity[],
  ready: readonly string[],
): Map<string, NodeIdentity> => {
  const replacements = new Map<string, NodeIdentity>()
  const unassigned = new Set([
    ...newcomers.filter(({ name }) => ready.includes(name)),
    ...newcomers,
  ])

  for (const needsSameName of [true, false]) {
    for (const node of lost.filter(({ name }) => !replacements.has(name))) {
      const replacement = [...unassigned].find(
        (newcomer) => canReplace(newcomer, node) && (!needsSameName || newcomer.name === node.name),
      )
      if (!replacement) continue

      replacements.set(node.name, replacement)
      unassigned.delete(replacement)
    }
  }

  return replacements
}

/** What has become of one of the Nodes that a fault has turned off. */
export const getNodeFate = (
  machine: string,
  { lost, uids }: NodesBeforeLoss,
  state: ApiState,
): NodeFate => {
  const nodes = identifyNodes(state)
  const ready = listReadyNames(state)
  const newcomers = nodes.filter(({ uid }) => !uids.includes(uid))
  const gone = lost.filter(({ uid }) => !nodes.some((node) => node.uid === uid))

  // An autoscaler also adds a Node for the pods of one that is only off.
  const isGone = gone.some(({ name }) => name === machine)
  const newcomer = assignReplacements(isGone ? gone : lost, newcomers, ready).get(machine)
  if (!newcomer) return isGone ? { doubt: 'its Node is gone, and no node has replaced it' } : {}

  const isReady = ready.includes(newcomer.name)
  if (isGone) return isReady ? { replacedBy: newcomer.name } : { joining: newcomer.name }
  if (!isReady) return {}

  return {
    doubt: `${newcomer.name} has joined; if that replaces ${machine}, delete the Node ${machine}`,
  }
}

export const createReplacementSource = (
  getClient: () => Promise<KubernetesClient>,
): ReplacementSource => ({
  withinMs: 300_000,
  readNodes: async (machines) => {
    const nodes = identifyNodes(await readApiState(await getClient()))
    return {
      lost: nodes.filter(({ name }) => machines.includes(name)),
      uids: nodes.map(({ uid }) => uid),
    }
  },
  readFate: async ({ machine, nodes }) => {
    const client = await getClient()
    if (nodes) return getNodeFate(machine, nodes, await readApiState(client))

    const node = await client.find<Node>(`/api/v1/nodes/${machine}`)
    return node && !isBeingRemoved(node) ? {} : { doubt: 'its Node is gone' }
  },
})
