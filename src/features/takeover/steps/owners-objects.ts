import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { clusterSet } from '../../../steps/cluster.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { storedConfigs } from '../../../steps/kubeadm-records.js'

/**
 * The objects that quorate will declare, as they are now. Without Secrets, because the result is
 * stored. Throws the errors of the client.
 */
export const ownersObjects = async (
  ctx: StepContext,
  client: KubernetesClient,
): Promise<KubernetesObject[]> => {
  const desiredObjects = clusterSet(ctx).objects.filter(({ kind }) => kind !== 'Secret')
  const liveObjects = [
    ...(await Promise.all(desiredObjects.map((object) => findObject(client, object)))),
    ...(await storedConfigs(client)),
  ]

  return liveObjects.flatMap((object) => {
    if (!object) return []
    const { managedFields: _, ...metadata } = object.metadata
    return [{ ...object, metadata }]
  })
}
