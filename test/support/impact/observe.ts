// What has become of a workload, judged only by its pods and events.

import { isReady } from '../../../src/client/kubernetes-object.js'
import { isServing, type Pod } from '../../../src/client/kubernetes-pod.js'

export interface Evidence {
  /** The pods before the fault, at the end of the wait, and after fencing. */
  before: Pod[]
  unattended: Pod[]
  fenced: Pod[]
  failedCreations: { involvedObject: { name: string }; message: string }[]
  faultAtMs: number
}

export interface Observation {
  losesAllReplicas: boolean
  /** `unaffected` if it has lost no pod. Otherwise an outcome of a prediction. */
  outcome: string
  /** From the fault until the replacement that decides the outcome was scheduled. */
  afterMs?: number
  /** What the scheduler or the controller says about a missing replacement. */
  message?: string
}

const findScheduled = ({ status }: Pod) =>
  status?.conditions?.find(({ type }) => type === 'PodScheduled')

export const isUnschedulable = (pod: Pod): boolean => findScheduled(pod)?.status === 'False'

export const observeWorkload = (name: string, evidence: Evidence): Observation => {
  const belongs = ({ metadata }: Pod): boolean => metadata.labels?.app === name
  const originals = evidence.before.filter(belongs)
  const isNew = (pod: Pod): boolean =>
    belongs(pod) && !originals.some(({ metadata }) => metadata.uid === pod.metadata.uid)

  const survivors = evidence.unattended.filter(
    (pod) => belongs(pod) && !isNew(pod) && isServing(pod),
  )
  const losesAllReplicas = survivors.length === 0
  const needed = losesAllReplicas ? 1 : originals.length - survivors.length
  if (needed === 0) return { losesAllReplicas, outcome: 'unaffected' }

  const scheduledMs = evidence.unattended
    .filter((pod) => isNew(pod) && isReady(pod))
    .map((pod) => Date.parse(findScheduled(pod).lastTransitionTime) - evidence.faultAtMs)
    .sort((a, b) => a - b)
  if (scheduledMs.length >= needed) {
    return { losesAllReplicas, outcome: 'automatic', afterMs: scheduledMs[needed - 1] }
  }

  const replacements = evidence.fenced.filter(isNew)
  if (replacements.filter(isReady).length >= needed) {
    return { losesAllReplicas, outcome: 'needs-fencing' }
  }

  const pending = replacements.find(isUnschedulable)
  if (pending) {
    return { losesAllReplicas, outcome: 'unschedulable', message: findScheduled(pending).message }
  }

  const owner = originals[0].metadata.ownerReferences?.[0]?.name
  const rejection = evidence.failedCreations.find((event) => event.involvedObject.name === owner)
  if (rejection) return { losesAllReplicas, outcome: 'blocked', message: rejection.message }

  return { losesAllReplicas, outcome: replacements.length === 0 ? 'never' : 'starting' }
}
