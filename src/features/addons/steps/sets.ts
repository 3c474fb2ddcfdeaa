import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { problemError } from '../../../model/problem.js'
import { withCa } from '../../../steps/cluster.js'
import { keyOf, nameOf } from '../../../steps/edits/object-record.js'
import { builtInObjects } from '../render/built-in.js'
import { defaultClassAnnotation } from '../render/local-storage.js'
import { policyLosses, removePolicyRules } from './network-policies.js'
import { type AddonObjects, objectsWork } from './objects.js'
import { ownObjects, readManifests } from './wanted.js'

/** The newest default StorageClass wins. A new one must not take that from the owner's. */
const withoutSecondDefault = async (
  client: KubernetesClient,
  object: KubernetesObject,
): Promise<KubernetesObject> => {
  if (object.kind !== 'StorageClass') return object

  const { items } = await client.list('/apis/storage.k8s.io/v1/storageclasses')
  const defaults = items.filter(
    ({ metadata }) => metadata.annotations?.[defaultClassAnnotation] === 'true',
  )
  if (
    defaults.length === 0 ||
    defaults.some(({ metadata }) => metadata.name === object.metadata.name)
  ) {
    return object
  }

  return {
    ...object,
    metadata: {
      ...object.metadata,
      annotations: { ...object.metadata.annotations, [defaultClassAnnotation]: 'false' },
    },
  }
}

const builtIn: AddonObjects = {
  name: 'built-in',
  lossesThrough: policyLosses,
  cleanUp: removePolicyRules,
  objects: async ({ cluster, issuedAgain = [] }, client) => {
    const objects = builtInObjects(cluster).map((object) =>
      issuedAgain.length > 0 ? withCa(object, issuedAgain) : object,
    )
    return client
      ? Promise.all(objects.map((object) => withoutSecondDefault(client, object)))
      : objects
  },
}

export const reconcileBuiltIn = objectsWork(builtIn)
export const updateBuiltIn = objectsWork({ ...builtIn, keepsFormer: true })

export const reconcileManifests = objectsWork({
  name: 'manifests',
  objects: async ({ cluster }) => {
    const objects = await readManifests(cluster)
    // Both would be applied by the same field manager, and each would remove the fields of the
    // other.
    const own = new Set([...ownObjects(cluster), ...builtInObjects(cluster)].map(keyOf))
    const taken = objects.find((object) => own.has(keyOf(object)))
    if (taken) {
      throw problemError('addon-not-applied', {
        of: nameOf(taken),
        reason: 'quorate declares it itself; remove it from the manifest',
      })
    }

    return objects
  },
})
