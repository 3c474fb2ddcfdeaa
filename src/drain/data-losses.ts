// Finds the pods whose replacement would start without their data. The scheduler prevents neither
// case, so the new pod can even become ready.

import type { Node } from '../client/kubernetes-node.js'
import {
  getApplicationName,
  isNodeSelected,
  listVolumeClaims,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import { matchesNodeSelector } from '../client/kubernetes-selector.js'
import type { Loss } from '../model/plan.js'
import { problem } from '../model/problem.js'
import { type DrainState, getReplicas } from './drain-state.js'
import type { DrainKind } from './intent.js'
import type { BoundClaim } from './volumes.js'

const consequences: Readonly<Record<DrainKind, string>> = {
  drain: 'is evicted',
  remove: 'is evicted',
  reboot: 'stays on its node, and stops until the machine is back',
  upgrade: 'stays on its node',
}

/** Whether the pod's own spec and its volume allow it on another node, now or later. */
const canRunElsewhere = (pod: Pod, claim: BoundClaim, state: DrainState): boolean => {
  if (getReplicas(state, pod).controller?.spec?.template?.spec?.nodeName) return false

  const nodeName = pod.spec?.nodeName
  const isAllowed = (node: Node): boolean =>
    isNodeSelected(node, pod) && matchesNodeSelector(claim.nodes, node)

  return state.nodes.some((node) => node.metadata.name !== nodeName && isAllowed(node))
}

const describeDanger = (
  pod: Pod,
  claim: BoundClaim,
  state: DrainState,
  kind: DrainKind,
): string | undefined => {
  if (claim.isTerminating) {
    // Deleting the claim is how a user gives up the volume of a machine that leaves.
    if (kind === 'remove' && claim.isLocal) return undefined
    return 'was deleted, and Kubernetes completes the deletion when the pod is gone'
  }

  if (claim.hostPath === undefined) return undefined

  const directory = `is the hostPath ${claim.hostPath} of ${pod.spec?.nodeName}`
  if (canRunElsewhere(pod, claim, state)) {
    return `${directory}, so on another node the pod gets an empty directory`
  }

  // With a node affinity, the removal reports the volume whether or not a pod uses it.
  return kind === 'remove' && !claim.nodes ? `${directory}, which leaves the cluster` : undefined
}

/** What evicting this pod would cost its data. */
export const findDataLoss = (pod: Pod, state: DrainState, kind: DrainKind): Loss | undefined => {
  for (const name of listVolumeClaims(pod)) {
    const claim = state.claims.get(name)
    const reason = claim && describeDanger(pod, claim, state, kind)
    if (!reason) continue

    const application = getApplicationName(pod)
    const data = { application, pod: podName(pod), claim: name, reason }
    const location = { machine: pod.spec?.nodeName ?? '' }

    return {
      loses: 'volume',
      application,
      problem: problem('pod-loses-data', { ...data, consequence: consequences[kind] }, location),
    }
  }

  return undefined
}
