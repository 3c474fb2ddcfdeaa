// Fences a node whose machine is powered off (Kubernetes: non-graceful node shutdown), so that its
// pods and volumes are released for other nodes.

import { realClock } from '../base/clock.js'
import { until } from '../base/until.js'
import { type Node, outOfServiceKey, type Taint } from '../client/kubernetes-node.js'
import {
  isStandalone,
  listVolumeClaims,
  type Pod,
  podName,
  tolerates,
} from '../client/kubernetes-pod.js'
import { problemError } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { readNode } from './cordon.js'
import { deletePodsInSequence, isMovable, listPodsOnNode } from './pods.js'
import { changeTaint } from './taints.js'
import { listAttachedVolumes, listPinnedVolumes, readBoundClaims } from './volumes.js'

/**
 * With this taint on a node that is not Ready, Kubernetes deletes its pods and detaches their
 * volumes without the kubelet. The value distinguishes quorate's taint from one that a person set.
 */
export const fenceTaint: Taint = {
  key: outOfServiceKey,
  value: 'quorate',
  effect: 'NoExecute',
}

export const isFenced = ({ spec }: Node): boolean =>
  (spec?.taints ?? []).some(
    ({ key, value }) => key === fenceTaint.key && value === fenceTaint.value,
  )

/** The pods and volumes that left a fenced node. Pods are given as namespace/name. */
export interface ReleasedWorkloads {
  pods: string[]
  volumes: string[]
  /** Released pods that cannot start elsewhere, because their volume is on this machine. */
  waiting: string[]
  /**
   * Released pods that tolerate the taints of the node, so that the scheduler can place them there
   * again. Absent if there are none.
   */
  returning?: string[]
}

/** The pod garbage collector runs every 20 s, and a storage driver may need minutes. */
const stallTimeoutMs = 300_000

/** The movable pods of a node, and the attached volumes that none of its other pods uses. */
const readMovableWorkloads = (
  access: ApiAccess,
  node: string,
): Promise<{ pods: Pod[]; volumes: string[] }> =>
  queryApiServer(access, async (client) => {
    const pods = await listPodsOnNode(client, node)
    const stayingPods = pods.filter((pod) => !isMovable(pod))
    const volumes = await listAttachedVolumes(client, node, stayingPods)

    return { pods: pods.filter(isMovable), volumes }
  })

const waitForRelease = async (
  access: ApiAccess,
  node: string,
  initialPods: readonly Pod[],
): Promise<void> => {
  const clock = access.clock ?? realClock
  const initialUids = new Set(initialPods.map(({ metadata }) => metadata.uid))
  let remaining = ''

  const isReleased = async (extendDeadline: () => void): Promise<true | undefined> => {
    const { pods, volumes } = await readMovableWorkloads(access, node)

    // A new pod that tolerates every taint can be scheduled on the node. It has never run there, so
    // only the original pods are awaited.
    const oldPods = pods.filter((pod) => initialUids.has(pod.metadata.uid))
    const previous = remaining
    remaining = [
      ...oldPods.map((pod) => `pod ${podName(pod)}`),
      ...volumes.map((name) => `volume ${name}`),
    ].join(', ')
    if (remaining === '') return true

    if (remaining !== previous) extendDeadline()
    return undefined
  }

  const throwTimeout = (): never => {
    throw problemError(
      'fence-not-released',
      { node, open: remaining, minutes: stallTimeoutMs / 60_000 },
      { machine: node },
    )
  }

  await until(
    {
      waitsFor: () => `Node ${node} to release ${remaining}`,
      everyMs: 1000,
      withinMs: stallTimeoutMs,
      signal: access.signal,
      clock,
    },
    isReleased,
    throwTimeout,
  )
}

/** Pods whose replacements tolerate all taints of the node. */
const findReturningPods = (pods: readonly Pod[], { spec }: Node): Pod[] => {
  const taints = (spec?.taints ?? []).filter(({ effect }) => effect !== 'PreferNoSchedule')
  return pods.filter((pod) => !isStandalone(pod) && taints.every((taint) => tolerates(pod, taint)))
}

/**
 * Marks a node as out of service, and waits until its pods and volume attachments are gone. The
 * machine must be powered off. Throws fence-not-released.
 */
export const releaseNode = async (access: ApiAccess, node: string): Promise<ReleasedWorkloads> => {
  const { pods, volumes } = await readMovableWorkloads(access, node)
  const localClaims = listPinnedVolumes(await queryApiServer(access, readBoundClaims))
    .filter(({ isLocal }) => isLocal)
    .map(({ claim }) => claim)

  await queryApiServer(access, (client) => changeTaint(client, node, fenceTaint, true))

  // The taint does not delete pods that tolerate it.
  const toleratingPods = pods.filter((pod) => tolerates(pod, fenceTaint))
  await deletePodsInSequence(access, toleratingPods)
  await waitForRelease(access, node, pods)

  const waitingPods = pods.filter((pod) =>
    listVolumeClaims(pod).some((claim) => localClaims.includes(claim)),
  )
  const returning = findReturningPods(pods, await readNode(access, node)).map(podName)

  return {
    pods: pods.map(podName),
    volumes,
    waiting: waitingPods.map(podName),
    ...(returning.length > 0 ? { returning } : {}),
  }
}
