import { until } from '../base/until.js'
import { isReady } from '../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { isSilent, type Node, readNode } from './cordon.js'
import { controllerOf, isLeaving, isMovable, type Pod, podName, podsOn, tolerates } from './pods.js'
import { changeTaint } from './taints.js'

/**
 * Keeps the pods of DaemonSets away, except those that tolerate all taints, such as kube-proxy and
 * network plugins.
 */
const key = 'quorate.dev/away'
const timeoutMs = 60_000

/**
 * Stops the pods of DaemonSets, for example of an ingress controller, before their drained node
 * stops. Otherwise, Services would send requests to them until the node becomes NotReady. Returns
 * the pods that have not ended a minute after their grace period.
 */
export const endDaemonPods = async (access: ApiAccess, name: string): Promise<string[]> => {
  // Services have already forgotten the pods of a silent node.
  if (isSilent(await readNode(access, name))) return []

  const read = (): Promise<Pod[]> => queryApiServer(access, (client) => podsOn(client, name))
  const pods = await read()

  // NoExecute would also delete the pods that the drain has left. NoSchedule only keeps a DaemonSet
  // from replacing its pod.
  const taint = { key, effect: pods.some(isMovable) ? 'NoSchedule' : 'NoExecute' }
  const ends = (pod: Pod): boolean =>
    controllerOf(pod)?.kind === 'DaemonSet' && !tolerates(pod, taint)

  await queryApiServer(access, (client) => changeTaint(client, name, taint, true))
  let ending = pods.filter(ends)
  const graceMs = Math.max(
    0,
    ...ending.map(({ spec }) => (spec?.terminationGracePeriodSeconds ?? 0) * 1000),
  )

  const haveEnded = async (): Promise<string[] | undefined> => {
    ending = (await read()).filter(ends)
    for (const { metadata } of taint.effect === 'NoSchedule' ? ending : []) {
      if (metadata.deletionTimestamp === undefined) {
        await queryApiServer(access, (client) =>
          client.delete(`/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`),
        )
      }
    }

    return ending.length === 0 ? [] : undefined
  }

  return until(
    { everyMs: 300, withinMs: graceMs + timeoutMs, signal: access.signal, clock: access.clock },
    haveEnded,
    () => ending.map(podName),
  )
}

/** Allows DaemonSets to start their pods again. */
export const admitDaemonPods = (access: ApiAccess, name: string): Promise<void> =>
  queryApiServer(access, (client) => changeTaint(client, name, { key, effect: 'NoExecute' }, false))

export const keepsDaemonPodsAway = ({ spec }: Node): boolean =>
  spec?.taints?.some((taint) => taint.key === key) === true

/** The DaemonSets that have a ready pod on a node, as NAMESPACE/NAME. */
export const readyDaemonSetsOn = async (access: ApiAccess, name: string): Promise<string[]> =>
  (await queryApiServer(access, (client) => podsOn(client, name))).flatMap((pod) => {
    const owner = controllerOf(pod)
    return owner?.kind === 'DaemonSet' && isReady(pod) && !isLeaving(pod)
      ? `${pod.metadata.namespace}/${owner.name}`
      : []
  })
