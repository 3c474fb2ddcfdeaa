import type { Node, Taint } from '../drain/cordon.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { hasCloud, taintsInFile, taintText, uninitializedTaint } from '../model/node.js'
import { controlPlaneTaint, taintsOf } from '../render/kubeadm.js'

/**
 * Lists the taints that quorate has added from the cluster file. The API server records only one
 * manager for all taints of a node.
 */
export const taintsAnnotation = 'quorate.dev/taints'

export const addedTaints = (node: Node | undefined): string[] =>
  node?.metadata.annotations?.[taintsAnnotation]?.split(',') ?? []

/** The taints that a kubelet would add. It does so only for a node that it creates itself. */
export const taintsOfNewNode = (cluster: Cluster): Taint[] =>
  hasCloud(cluster) ? [uninitializedTaint] : []

const isSamePlace = (one: Taint, other: Taint): boolean =>
  one.key === other.key && one.effect === other.effect

/**
 * All taints that a node should have, and the value of the annotation. Those of people and
 * controllers stay, also if the file repeats them.
 */
export const desiredTaints = (
  cluster: Cluster,
  machine: MachineSpec,
  have: Node | undefined,
): { taints: Taint[]; added: string } => {
  const inFile = taintsInFile(machine)
  const own = [...taintsOf(cluster, machine), ...inFile]
  const present = have ? (have.spec?.taints ?? []) : taintsOfNewNode(cluster)

  const isAdded = (taint: Taint): boolean =>
    addedTaints(have).includes(taintText(taint)) ||
    (taint.key === controlPlaneTaint.key && machine.roles.includes('control-plane'))

  // Only the cloud controller removes this taint. It is listed so that it also goes when the
  // cluster no longer has a cloud.
  const ofCloud = taintsOfNewNode(cluster).map(taintText)
  const kept = present.filter((taint) => {
    const successor = own.find((one) => isSamePlace(one, taint))
    if (successor) return taintText(successor) === taintText(taint)
    return !isAdded(taint) || ofCloud.includes(taintText(taint))
  })

  const ofOthers = kept.filter((taint) => !isAdded(taint)).map(taintText)
  return {
    taints: [...kept, ...own.filter((one) => !kept.some((taint) => isSamePlace(one, taint)))],
    added: [...ofCloud, ...inFile.map(taintText).filter((text) => !ofOthers.includes(text))]
      .sort()
      .join(),
  }
}
