// Keeps Kubernetes from deleting the pods that stay on a rebooting node. By default, it does so
// soon after the node has become NotReady, and their replacements would start without their data.

import { discardError } from '../base/trace.js'
import { getPodPath, isPodTerminating, type Pod, podName } from '../client/kubernetes-pod.js'
import type { Toleration } from '../client/kubernetes-pod-spec.js'
import type { NodeClient } from './access.js'
import { listPodsOnNode } from './pods.js'

/** On the pod, so that the run after a killed one finds the original seconds, by taint key. */
const annotation = 'quorate.dev/toleration-seconds'

export const outageTaintKeys: readonly string[] = [
  'node.kubernetes.io/not-ready',
  'node.kubernetes.io/unreachable',
]

type SecondsByKey = Record<string, number | undefined>

const readOriginalSeconds = ({ metadata }: Pod): SecondsByKey | undefined => {
  const text = metadata.annotations?.[annotation]

  try {
    return text === undefined ? undefined : (JSON.parse(text) as SecondsByKey)
  } catch (error) {
    return discardError(error)
  }
}

const setSeconds = async (
  client: NodeClient,
  pod: Pod,
  seconds: SecondsByKey,
  record: string | null,
): Promise<void> => {
  const tolerations = (pod.spec?.tolerations ?? []).map((toleration): Toleration => {
    const tolerationSeconds = seconds[toleration.key ?? '']
    const isLimited = toleration.tolerationSeconds !== undefined && tolerationSeconds !== undefined

    return isLimited ? { ...toleration, tolerationSeconds } : toleration
  })

  const { resourceVersion } = pod.metadata
  const metadata = { resourceVersion, annotations: { [annotation]: record } }
  await client.patch(getPodPath(pod), {
    metadata,
    spec: { tolerations },
  })
}

/** Lets the named pods of a node tolerate its absence for at least `absenceMs`. */
export const extendTolerations = async (
  client: NodeClient,
  node: string,
  names: readonly string[],
  absenceMs: number,
): Promise<void> => {
  const seconds = absenceMs / 1000
  const isTooShort = ({ key = '', tolerationSeconds = seconds }: Toleration): boolean =>
    outageTaintKeys.includes(key) && tolerationSeconds < seconds

  for (const pod of await listPodsOnNode(client, node)) {
    const tolerations = (pod.spec?.tolerations ?? []).filter(isTooShort)
    if (!names.includes(podName(pod)) || isPodTerminating(pod) || tolerations.length === 0) continue

    const original = Object.fromEntries(
      tolerations.map((item) => [item.key, item.tolerationSeconds]),
    )
    const extended = Object.fromEntries(tolerations.map(({ key }) => [key, seconds]))
    await setSeconds(client, pod, extended, JSON.stringify(original))
  }
}

export const hasExtendedTolerations = (pod: Pod): boolean => readOriginalSeconds(pod) !== undefined

/** Call this only while the node has none of the `outageTaintKeys`, or its pods may be deleted. */
export const restoreTolerations = async (client: NodeClient, node: string): Promise<void> => {
  for (const pod of await listPodsOnNode(client, node)) {
    const original = readOriginalSeconds(pod)
    if (original) await setSeconds(client, pod, original, null)
  }
}
