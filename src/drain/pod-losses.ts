// Finds what stopping a single pod would cost, apart from the time that its replacement needs.

import { groupBy } from '../base/group-by.js'
import {
  getApplicationName,
  getPriority,
  isLongRunning,
  isServing,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { Loss } from '../model/plan.js'
import { problem } from '../model/problem.js'
import { type DrainState, getReplicas } from './drain-state.js'
import type { EvidenceMap } from './dry-runs.js'
import { countEssentialPods } from './eviction-rules.js'
import { getNodeName } from './pods.js'
import type { Preemption } from './victims.js'

const describePod = (pod: Pod): Record<'application' | 'pod' | 'namespace', string> => ({
  application: getApplicationName(pod),
  pod: podName(pod),
  namespace: pod.metadata.namespace ?? 'default',
})

export const buildRecreationLoss = (pod: Pod, reason: string): Loss => {
  const data = { ...describePod(pod), reason }
  const cause = problem('pod-not-recreated', data, { machine: getNodeName(pod) })

  return { loses: 'replica', application: data.application, problem: cause }
}

/** The loss of a ready pod that could not be created again. */
export const findRecreationLoss = (pod: Pod, evidence: EvidenceMap): Loss | undefined => {
  if (!isServing(pod)) return undefined

  const { application } = describePod(pod)
  const { blocker, webhook } = evidence.get(application) ?? {}
  if (blocker) return buildRecreationLoss(pod, blocker)
  if (!webhook) return undefined

  const data = { ...describePod(pod), webhook }
  const cause = problem('webhook-blocks-itself', data, { machine: getNodeName(pod) })
  return { loses: 'replica', application, problem: cause }
}

export const isOnlyReadyPod = (pod: Pod, state: DrainState): boolean =>
  isServing(pod) && getReplicas(state, pod).pods.filter(isServing).length === 1

/** An application whose ready pods make room for a pod of the drained node. */
export interface Victim {
  application: string
  pods: Pod[]
  /** Set if too few of its pods would stay ready. */
  loss: Loss | undefined
}

/** A negative priority marks a pod that is meant to give way. */
const isMissed = (pod: Pod): boolean =>
  isServing(pod) && isLongRunning(pod) && getPriority(pod) >= 0

/** The pods on the `leaving` nodes do not count as ready, because they may be moving just then. */
export const listVictims = (
  state: DrainState,
  preemptions: readonly Preemption[],
  leaving: readonly string[],
): Victim[] => {
  const entries = preemptions.flatMap(({ victims, ...preemption }) =>
    victims.filter(isMissed).map((victim) => ({ victim, ...preemption })),
  )
  const groups = groupBy(entries, ({ victim }) => getApplicationName(victim))

  return [...groups].flatMap(([application, [first, ...others]]) => {
    if (!first) return []

    const pods = [first, ...others].map(({ victim }) => victim)
    const replicas = getReplicas(state, first.victim)
    const isSpared = (pod: Pod): boolean =>
      !pods.includes(pod) && !leaving.includes(getNodeName(pod))
    const ready = replicas.pods.filter(isServing).filter(isSpared).length
    if (ready >= Math.max(1, countEssentialPods(replicas))) {
      return { application, pods, loss: undefined }
    }

    const outcome = ready === 0 ? 'its last ready pod' : 'its majority'
    const data = { application, outcome, pod: podName(first.pod), node: first.node.metadata.name }
    const cause = problem('pod-would-preempt', data, { machine: getNodeName(first.pod) })

    return { application, pods, loss: { loses: 'replica', application, problem: cause } }
  })
}
