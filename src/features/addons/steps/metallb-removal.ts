import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
import { webObjects } from '../../../render/web.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { memberlistSecret, metallbNamespace, metallbObjects } from '../render/metallb.js'
import { removalLosses } from './losses.js'

/** What `loadBalancer` declares. Its CustomResourceDefinitions stay, because the owner's objects would be deleted with them. */
export const removableMetallb = (cluster: Cluster): KubernetesObject[] => {
  const pooled = { ...cluster, loadBalancer: { addressPool: [] } }
  return [...metallbObjects(pooled), ...webObjects(pooled)].filter(({ kind }) => kind !== 'CustomResourceDefinition')
}

const key: KubernetesObject = { apiVersion: 'v1', kind: 'Secret', metadata: { name: memberlistSecret, namespace: metallbNamespace } }

/** Leaves the namespace out of these live objects if it holds something else, or if a chart needs it. */
export const sparingNamespace = async (
  client: KubernetesClient,
  cluster: Cluster,
  remains: readonly KubernetesObject[],
): Promise<KubernetesObject[]> => {
  if (!remains.some(({ kind }) => kind === 'Namespace')) return [...remains]
  const liveKey = await findObject(client, key)
  const all = liveKey ? [...remains, liveKey] : [...remains]
  const isUsed =
    cluster.addons?.charts?.some(({ namespace }) => namespace === metallbNamespace) ||
    (await removalLosses(client, cluster, all, () => '')).some(({ application }) => application === `Namespace ${metallbNamespace}`)
  return isUsed ? all.filter(({ kind }) => kind !== 'Namespace') : all
}
