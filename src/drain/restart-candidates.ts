import { isServing, type Pod } from '../client/kubernetes-pod.js'
import { findDataLoss } from './data-losses.js'
import { hasJoiningNode } from './destinations.js'
import { type DrainState, getReplicas, isSingleReplica } from './drain-state.js'
import type { EvidenceMap } from './dry-runs.js'
import type { DrainIntent } from './intent.js'
import { Placement } from './placement.js'
import { findPodInRestart } from './rolling-restart.js'
import { findSecondCopyObstacle } from './second-copy.js'

export interface RestartChoice {
  /** By application, the serving pod that a rolling restart replaces. */
  restarts: Map<string, Pod>
  /** By application, why the only pod of a Deployment is evicted instead. */
  obstacles: Map<string, string>
}

/**
 * Chooses which of a node's pods get their replacement first. A restart that has begun continues,
 * also if its new pod is the one on this node.
 */
export const chooseRestarts = (
  state: DrainState,
  pods: readonly Pod[],
  { kind, leaving, staying = [] }: DrainIntent & { leaving: readonly string[] },
  evidence: EvidenceMap,
): RestartChoice => {
  const choice: RestartChoice = { restarts: new Map(), obstacles: new Map() }
  let placement: Placement | undefined

  const findRoomObstacle = (pod: Pod): string | undefined => {
    if (hasJoiningNode(state, staying)) return undefined

    placement ??= new Placement(state, leaving, { keepsPods: true })
    const fits = placement.findNodeWithRoom(pod) !== undefined && placement.place(pod)
    return fits ? undefined : 'no node has room for a second pod'
  }

  for (const pod of pods) {
    const replicas = getReplicas(state, pod)
    const { application, controller } = replicas
    if (!controller || !isSingleReplica(replicas)) continue

    const podInRestart = findPodInRestart(replicas)
    if (podInRestart) choice.restarts.set(application, podInRestart)
    if (podInRestart || !isServing(pod)) continue

    const { blocker, restartObstacle } = evidence.get(application) ?? {}
    if (blocker || findDataLoss(pod, state, kind)) continue

    const obstacle =
      restartObstacle ?? findSecondCopyObstacle(pod, controller, state) ?? findRoomObstacle(pod)
    if (obstacle) choice.obstacles.set(application, obstacle)
    else choice.restarts.set(application, pod)
  }

  return choice
}
