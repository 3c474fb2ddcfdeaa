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
  const declared = clusterSet(ctx).objects.filter(({ kind }) => kind !== 'Secret')
  const found = [
    ...(await Promise.all(declared.map((object) => findObject(client, object)))),
    ...(await storedConfigs(client)),
  ]

  return found.flatMap((object) => {
    if (!object) return []
    const { managedFields: _, ...metadata } = object.metadata
    return [{ ...object, metadata }]
  })
}
