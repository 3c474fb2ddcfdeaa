import { realClock } from '../base/clock.js'
import { until } from '../base/until.js'
import { problemError } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { type Node, readNode, type Taint } from './cordon.js'
import {
  isLeaving,
  isMovable,
  isStandalone,
  listVolumeClaims,
  type Pod,
  podName,
  podsOn,
  tolerates,
} from './pods.js'
import { changeTaint } from './taints.js'
import { attachedVolumes, pinnedVolumes } from './volumes.js'

/**
 * On a node that is not Ready, Kubernetes then deletes the pods and detaches their volumes without
 * the kubelet. The value tells quorate's taint from one that a person set.
 */
export const fenceTaint: Taint = {
  key: 'node.kubernetes.io/out-of-service',
  value: 'quorate',
  effect: 'NoExecute',
}

export const isFenced = ({ spec }: Node): boolean =>
  spec?.taints?.some(({ key, value }) => key === fenceTaint.key && value === fenceTaint.value) ===
  true

/** What was seen to leave a fenced node. Pods are given as namespace/name. */
export interface Released {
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

/** The garbage collector of pods runs every 20 s, and a storage driver may need minutes. */
const stalledMs = 300_000

/**
 * Only for a machine that is off. Returns when its pods and volume attachments are gone. Throws
 * fence-not-released.
 */
export const releaseNode = async (access: ApiAccess, node: string): Promise<Released> => {
  const clock = access.clock ?? realClock

  const look = (): Promise<{ pods: Pod[]; volumes: string[] }> =>
    queryApiServer(access, async (client) => {
      const all = await podsOn(client, node)
      const staying = all.filter((pod) => !isMovable(pod))
      return { pods: all.filter(isMovable), volumes: await attachedVolumes(client, node, staying) }
    })

  const before = await look()
  const local = (await queryApiServer(access, pinnedVolumes))
    .filter(({ isLocal }) => isLocal)
    .map(({ claim }) => claim)
  await queryApiServer(access, (client) => changeTaint(client, node, fenceTaint, true))

  // The taint does not delete pods that tolerate it.
  for (const { metadata } of before.pods.filter(
    (pod) => tolerates(pod, fenceTaint) && !isLeaving(pod),
  )) {
    await queryApiServer(access, (client) =>
      client.delete(`/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`),
    )
  }

  let progress = { open: '', atMs: 0 }

  const isReleased = async (): Promise<true | undefined> => {
    const { pods, volumes } = await look()
    // A pod that tolerates every taint can be placed on the node again. It has never run there.
    const old = pods.filter((pod) =>
      before.pods.some(({ metadata }) => metadata.uid === pod.metadata.uid),
    )
    const open = [
      ...old.map((pod) => `pod ${podName(pod)}`),
      ...volumes.map((name) => `volume ${name}`),
    ].join(', ')
    if (open === '') return true

    if (open !== progress.open) progress = { open, atMs: clock.nowMs() }
    if (clock.nowMs() - progress.atMs < stalledMs) return undefined

    throw problemError(
      'fence-not-released',
      { node, open, minutes: stalledMs / 60_000 },
      { machine: node },
    )
  }

  await until(
    { everyMs: 1000, withinMs: Number.POSITIVE_INFINITY, signal: access.signal, clock },
    isReleased,
    () => true,
  )

  const waiting = before.pods.filter((pod) =>
    listVolumeClaims(pod).some((claim) => local.includes(claim)),
  )
  const taints =
    (await readNode(access, node)).spec?.taints?.filter(
      ({ effect }) => effect !== 'PreferNoSchedule',
    ) ?? []
  const returning = before.pods
    .filter((pod) => !isStandalone(pod) && taints.every((taint) => tolerates(pod, taint)))
    .map(podName)

  return {
    pods: before.pods.map(podName),
    volumes: before.volumes,
    waiting: waiting.map(podName),
    ...(returning.length > 0 ? { returning } : {}),
  }
}
