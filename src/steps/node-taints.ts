import type { Node, Taint } from '../client/kubernetes-node.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import {
  formatTaint,
  hasCloudProvider,
  listDeclaredTaints,
  uninitializedTaint,
} from '../model/node.js'
import { controlPlaneTaint, getRoleTaints } from '../render/kubeadm.js'

/**
 * This annotation lists the taints that quorate has added from the cluster file. managedFields
 * cannot show that, because it records only one manager for all taints of a node.
 */
export const taintsAnnotation = 'quorate.dev/taints'

export const listAddedTaints = (node: Node | undefined): string[] =>
  node?.metadata.annotations?.[taintsAnnotation]?.split(',') ?? []

/** The taints that a kubelet would add. It does so only for a node that it creates itself. */
export const listInitialTaints = (cluster: Cluster): Taint[] =>
  hasCloudProvider(cluster) ? [uninitializedTaint] : []

const hasSameKeyAndEffect = (taint: Taint, other: Taint): boolean =>
  taint.key === other.key && taint.effect === other.effect

/**
 * All taints that a node should have, and the value of `taintsAnnotation` (`added`). Taints from
 * users and controllers stay theirs, even if the cluster file repeats them.
 */
export const computeDesiredTaints = (
  cluster: Cluster,
  machine: MachineSpec,
  liveNode: Node | undefined,
): { taints: Taint[]; added: string } => {
  const fileTaints = listDeclaredTaints(machine)
  const quorateTaints = [...getRoleTaints(cluster, machine), ...fileTaints]
  const liveTaints = liveNode ? (liveNode.spec?.taints ?? []) : listInitialTaints(cluster)

  const isAddedByQuorate = (taint: Taint): boolean =>
    listAddedTaints(liveNode).includes(formatTaint(taint)) ||
    (taint.key === controlPlaneTaint.key && machine.roles.includes('control-plane'))

  // Normally only the cloud controller removes this taint. The annotation lists it so that it is
  // also removed when the cluster no longer has a cloud provider.
  const cloudTaints = listInitialTaints(cluster).map(formatTaint)
  const keptTaints = liveTaints.filter((taint) => {
    const successor = quorateTaints.find((candidate) => hasSameKeyAndEffect(candidate, taint))
    if (successor) return formatTaint(successor) === formatTaint(taint)
    return !isAddedByQuorate(taint) || cloudTaints.includes(formatTaint(taint))
  })

  const newTaints = quorateTaints.filter(
    (taint) => !keptTaints.some((other) => hasSameKeyAndEffect(taint, other)),
  )
  const foreignTaints = keptTaints.filter((taint) => !isAddedByQuorate(taint)).map(formatTaint)
  const addedFromFile = fileTaints.map(formatTaint).filter((text) => !foreignTaints.includes(text))

  return {
    taints: [...keptTaints, ...newTaints],
    added: [...cloudTaints, ...addedFromFile].sort().join(),
  }
}
