// Keeps a drain from evicting replicas faster than they are replaced, for controllers without a
// PodDisruptionBudget.

import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import { getControllerRef, type OwnerReference, type Pod } from '../client/kubernetes-pod.js'
import type { NodeClient } from './access.js'

/**
 * If a controller does not have all its replicas ready after this time, it is assumed that it never
 * will.
 */
const timeoutMs = 60_000

interface ReplicaController extends KubernetesObject {
  spec?: { replicas?: number }
  status?: { readyReplicas?: number }
}

/**
 * The controller of a ready pod that may have other replicas. Undefined for pods whose eviction
 * affects no users.
 */
export const getReplicaOwner = (pod: Pod): OwnerReference | undefined => {
  const owner = isReady(pod) ? getControllerRef(pod) : undefined
  return owner && ['ReplicaSet', 'StatefulSet'].includes(owner.kind) ? owner : undefined
}

/**
 * Returns the reason why another pod of the controller cannot be evicted now; undefined if it can.
 * A single replica can be evicted, but the last ready one of several cannot.
 */
export const describeMissingReplicas = async (
  client: NodeClient,
  { apiVersion, kind, name }: OwnerReference,
  namespace: string,
  waitedMs: number,
): Promise<string | undefined> => {
  const path = await client.getObjectPath({ apiVersion, kind, metadata: { name, namespace } })
  const controller = await client.find<ReplicaController>(path)
  const desired = controller?.spec?.replicas ?? 0
  const ready = controller?.status?.readyReplicas ?? 0

  if (desired < 2 || ready >= desired) return undefined
  if (ready > 1 && waitedMs > timeoutMs) return undefined

  return `only ${ready} of ${desired} pods of ${kind} ${name} are ready`
}
