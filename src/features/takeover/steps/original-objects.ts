import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { buildClusterObjectSet } from '../../../steps/cluster-objects.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { readKubeadmConfigMaps } from '../../../steps/kubeadm-records.js'

/**
 * The objects that quorate will declare, as they are now. Without Secrets, because the result is
 * stored. Throws the errors of the client.
 */
export const readOriginalObjects = async (
  ctx: StepContext,
  client: KubernetesClient,
): Promise<KubernetesObject[]> => {
  const desiredObjects = buildClusterObjectSet(ctx).objects.filter(({ kind }) => kind !== 'Secret')
  const liveObjects = [
    ...(await Promise.all(desiredObjects.map((object) => findLiveObject(client, object)))),
    ...(await readKubeadmConfigMaps(client)),
  ]

  return liveObjects.flatMap((object) => {
    if (!object) return []
    const { managedFields: _, ...metadata } = object.metadata
    return [{ ...object, metadata }]
  })
}
