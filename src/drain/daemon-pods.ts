import { until } from '../base/until.js'
import { isNodeUnreachable, type Node } from '../client/kubernetes-node.js'
import {
  getControllerRef,
  getGracePeriodMs,
  type Pod,
  podName,
  tolerates,
} from '../client/kubernetes-pod.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { readNode } from './cordon.js'
import { deletePodsInSequence, isMovable, listPodsOnNode } from './pods.js'
import { changeTaint } from './taints.js'

/**
 * This taint keeps DaemonSet pods off a node, except those that tolerate all taints, such as
 * kube-proxy and network plugins.
 */
export const awayTaintKey = 'quorate.dev/away'
const timeoutMs = 60_000

/** Whether a reboot deletes this pod of a DaemonSet. */
export const isDeletedBeforeReboot = (pod: Pod): boolean =>
  getControllerRef(pod)?.kind === 'DaemonSet' &&
  !tolerates(pod, { key: awayTaintKey, effect: 'NoExecute' })

/**
 * Stops DaemonSet pods, such as an ingress controller, before their drained node shuts down.
 * Otherwise, Services would send requests to them until the node becomes NotReady. Leaves the `kept`
 * pods, and returns the others that have not terminated a minute after their grace period.
 */
export const terminateDaemonPods = async (
  access: ApiAccess,
  name: string,
  kept: readonly string[] = [],
): Promise<string[]> => {
  // Services no longer route to the pods of an unreachable node.
  if (isNodeUnreachable(await readNode(access, name))) return []

  const listPods = (): Promise<Pod[]> =>
    queryApiServer(access, (client) => listPodsOnNode(client, name))
  const pods = await listPods()

  // NoExecute would also delete the pods that the drain left on the node. NoSchedule only keeps a
  // DaemonSet from replacing its pod, which must then be deleted explicitly.
  const hasKeptPods = kept.length > 0 || pods.some(isMovable)
  const taint = { key: awayTaintKey, effect: hasKeptPods ? 'NoSchedule' : 'NoExecute' }
  await queryApiServer(access, (client) => changeTaint(client, name, taint, true))

  const mustStop = (pod: Pod): boolean =>
    getControllerRef(pod)?.kind === 'DaemonSet' &&
    !tolerates(pod, taint) &&
    !kept.includes(podName(pod))
  let remainingPods = pods.filter(mustStop)
  const graceMs = Math.max(0, ...remainingPods.map(getGracePeriodMs))

  const poll = async (): Promise<string[] | undefined> => {
    remainingPods = (await listPods()).filter(mustStop)
    if (taint.effect === 'NoSchedule') await deletePodsInSequence(access, remainingPods)

    return remainingPods.length === 0 ? [] : undefined
  }

  return until(
    {
      waitsFor: () => `${remainingPods.map(podName).join(', ')} to terminate`,
      everyMs: 300,
      withinMs: graceMs + timeoutMs,
      signal: access.signal,
      clock: access.clock,
    },
    poll,
    () => remainingPods.map(podName),
  )
}

/** Allows DaemonSets to start their pods again. */
export const admitDaemonPods = (access: ApiAccess, name: string): Promise<void> =>
  queryApiServer(access, (client) =>
    changeTaint(client, name, { key: awayTaintKey, effect: 'NoExecute' }, false),
  )

export const hasAwayTaint = ({ spec }: Node): boolean =>
  spec?.taints?.some((taint) => taint.key === awayTaintKey) === true
