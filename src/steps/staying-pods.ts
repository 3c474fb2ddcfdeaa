// Looks after the pods that stay on a node while it reboots.

import { describeError } from '../base/describe-error.js'
import { until } from '../base/until.js'
import { isReady } from '../client/kubernetes-object.js'
import { isPodTerminating, type Pod, podName } from '../client/kubernetes-pod.js'
import { type ApiAccess, queryApiServer } from '../drain/access.js'
import { readNode } from '../drain/cordon.js'
import { listPodsOnNode } from '../drain/pods.js'
import {
  extendTolerations,
  hasExtendedTolerations,
  outageTaintKeys,
  restoreTolerations,
} from '../drain/tolerations.js'
import type { StepContext } from './context.js'
import { warnAbout } from './move-pods.js'

type Context = StepContext & Pick<ApiAccess, 'clock'>

const reportTimeoutMs = 60_000

const listPods = (ctx: Context, node: string): Promise<Pod[]> =>
  queryApiServer(ctx, (client) => listPodsOnNode(client, node))

/** Keeps Kubernetes from deleting the named pods for `absenceMs`. Returns them as they are now. */
export const holdPods = async (
  ctx: Context,
  node: string,
  names: readonly string[],
  absenceMs: number,
): Promise<Pod[]> => {
  if (names.length === 0) return []

  // The user has accepted their loss, so a policy that protects pods does not stop the reboot.
  await queryApiServer(ctx, (client) => extendTolerations(client, node, names, absenceMs)).catch(
    (error: unknown) => {
      ctx.signal?.throwIfAborted()
      const cause = describeError(error)
      warnAbout(ctx, node, names, `Kubernetes may delete these pods during the reboot (${cause})`)
    },
  )

  return (await listPods(ctx, node)).filter((pod) => names.includes(podName(pod)))
}

/** Restores the tolerations, also those that a killed run has extended. */
export const releasePods = async (ctx: Context, node: string): Promise<void> => {
  const heldPods = (await listPods(ctx, node)).filter(hasExtendedTolerations)
  if (heldPods.length === 0) return

  const release = async (): Promise<true | undefined> => {
    const { spec } = await readNode(ctx, node)
    if (spec?.taints?.some(({ key }) => outageTaintKeys.includes(key))) return undefined

    await queryApiServer(ctx, (client) => restoreTolerations(client, node))
    return true
  }

  const { signal, clock } = ctx
  const waitsFor = `Node ${node} to lose the taints of its absence`
  await until({ waitsFor, everyMs: 300, withinMs: reportTimeoutMs, signal, clock }, release, () => {
    warnAbout(ctx, node, heldPods.map(podName), 'these pods keep their longer tolerationSeconds')
    return true
  })
}

const listContainerIds = ({ status }: Pod): string =>
  (status?.containerStatuses ?? []).map(({ containerID }) => containerID).join()

/**
 * Waits until the kubelet has reported the pods that stayed, because after a quick reboot they still
 * look ready. Warns of those that Kubernetes has deleted.
 */
export const waitForHeldPods = async (
  ctx: Context,
  node: string,
  podsBefore: readonly Pod[],
): Promise<void> => {
  if (podsBefore.length === 0) return

  let pods: Pod[] = []
  const findCurrent = (before: Pod): Pod | undefined =>
    pods.find((pod) => pod.metadata.uid === before.metadata.uid && !isPodTerminating(pod))

  const isOutdated = (before: Pod): boolean => {
    const pod = findCurrent(before)
    const ids = listContainerIds(before)
    return pod !== undefined && isReady(pod) && ids !== '' && listContainerIds(pod) === ids
  }

  const haveReported = async (): Promise<true | undefined> => {
    pods = await listPods(ctx, node)
    return podsBefore.some(isOutdated) ? undefined : true
  }

  const { signal, clock } = ctx
  const waitsFor = `the kubelet of ${node} to report the pods that stayed`
  await until(
    { waitsFor, everyMs: 300, withinMs: reportTimeoutMs, signal, clock },
    haveReported,
    () => true,
  )

  warnAbout(
    ctx,
    node,
    podsBefore.filter((pod) => !findCurrent(pod)).map(podName),
    'Kubernetes deleted these pods during the reboot; only those with a controller start again',
  )
}
