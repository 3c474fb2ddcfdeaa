import { readFile } from 'node:fs/promises'
import { reasonOf } from '../../base/reason.js'
import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import { manifestObjects } from '../../config/manifest.js'
import type { Cluster } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { builtInObjects } from '../../render/addons/built-in.js'
import { defaultClassAnnotation } from '../../render/addons/local-storage.js'
import { clusterObjects } from '../../render/addons.js'
import { withAuthority } from '../cluster.js'
import { nameOf } from '../edits/object-record.js'
import { policyLosses, removePolicyRules } from './network-policies.js'
import { objectsWork } from './objects.js'

/** The newest default StorageClass wins. A new one must not take that from the owner's. */
const withoutSecondDefault = async (client: KubernetesClient, object: KubernetesObject): Promise<KubernetesObject> => {
  if (object.kind !== 'StorageClass') return object
  const { items } = await client.list('/apis/storage.k8s.io/v1/storageclasses')
  const defaults = items.filter(({ metadata }) => metadata.annotations?.[defaultClassAnnotation] === 'true')
  if (defaults.length === 0 || defaults.some(({ metadata }) => metadata.name === object.metadata.name)) return object
  return { ...object, metadata: { ...object.metadata, annotations: { ...object.metadata.annotations, [defaultClassAnnotation]: 'false' } } }
}

export const reconcileBuiltIn = objectsWork({
  name: 'built-in',
  lossesThrough: policyLosses,
  cleanUp: removePolicyRules,
  objects: async ({ cluster, issuedAgain = [] }, client) => {
    const objects = builtInObjects(cluster).map((object) => (issuedAgain.length > 0 ? withAuthority(object, issuedAgain) : object))
    return client ? Promise.all(objects.map((object) => withoutSecondDefault(client, object))) : objects
  },
})

/** The objects of the user's manifests. They can be Secrets, so they are no part of `Cluster`. Throws unreadable-referenced-file. */
export const readManifests = async ({ addons }: Cluster): Promise<KubernetesObject[]> => {
  const files = (addons?.manifests ?? []).map((path, i) =>
    readFile(path, 'utf8')
      .then(manifestObjects)
      .catch((error: unknown) => {
        throw problemError('unreadable-referenced-file', { field: `spec.addons.manifests[${i}]`, path, reason: reasonOf(error) })
      }),
  )
  return (await Promise.all(files)).flat()
}

export const reconcileManifests = objectsWork({
  name: 'manifests',
  objects: async ({ cluster }) => {
    const objects = await readManifests(cluster)
    const { plugin } = cluster.network
    // Both would be applied by the same field manager, and each would remove the fields of the other.
    const own = [
      ...clusterObjects(cluster),
      ...builtInObjects(cluster),
      ...(plugin.kind === 'manifest' ? manifestObjects(plugin.text) : []),
    ]
    const taken = own.map(nameOf).find((name) => objects.some((object) => nameOf(object) === name))
    if (taken) throw problemError('addon-not-applied', { of: taken, reason: 'quorate declares it itself; remove it from the manifest' })
    return objects
  },
})
