import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { problemError } from '../../../model/problem.js'
import { withCaAnnotation } from '../../../steps/cluster-objects.js'
import { formatObjectName, getObjectKey } from '../../../steps/edits/object-record.js'
import { builtInObjects } from '../render/built-in.js'
import { defaultClassAnnotation } from '../render/local-storage.js'
import { listCoreObjects, readManifests } from './desired.js'
import {
  findDnsExemptions,
  findPolicyLosses,
  isHeldByLostNode,
  removePolicyRules,
  updatePolicyAdmission,
} from './network-policies.js'
import { type AddonObjectSet, createObjectSetWork } from './objects.js'
import { applyingReclaimPolicy, keepingReclaimPolicy } from './reclaim-policy.js'

/** The newest default StorageClass wins, so a new class must not displace the user's default. */
const withoutSecondDefault = async (
  client: KubernetesClient,
  object: KubernetesObject,
): Promise<KubernetesObject> => {
  if (object.kind !== 'StorageClass') return object

  const { items } = await client.list('/apis/storage.k8s.io/v1/storageclasses')
  const defaults = items.filter(
    ({ metadata }) => metadata.annotations?.[defaultClassAnnotation] === 'true',
  )
  const isAlreadyDefault = defaults.some(({ metadata }) => metadata.name === object.metadata.name)
  if (defaults.length === 0 || isAlreadyDefault) return object

  return {
    ...object,
    metadata: {
      ...object.metadata,
      annotations: { ...object.metadata.annotations, [defaultClassAnnotation]: 'false' },
    },
  }
}

const builtIn: AddonObjectSet = {
  name: 'built-in',
  findLossesFromAdding: findPolicyLosses,
  mayStayUnready: isHeldByLostNode,
  beforePruning: updatePolicyAdmission,
  cleanUp: removePolicyRules,
  objects: async ({ cluster, reissuedCaCertificates = [] }, client) => {
    const objects = builtInObjects(cluster).map((object) =>
      reissuedCaCertificates.length > 0 ? withCaAnnotation(object, reissuedCaCertificates) : object,
    )
    if (!client) return objects

    objects.push(...(await findDnsExemptions(client, cluster)))
    return Promise.all(objects.map((object) => withoutSecondDefault(client, object)))
  },
}

/** Applies the enabled built-in add-ons, and prunes the disabled ones. */
export const reconcileBuiltIn = applyingReclaimPolicy(createObjectSetWork(builtIn))
/** Applies the enabled built-in add-ons, and deletes nothing. */
export const updateBuiltIn = keepingReclaimPolicy(
  createObjectSetWork({ ...builtIn, skipsPruning: true }),
)

/** Applies the user's manifests, and prunes the objects that were removed from them. */
export const reconcileManifests = createObjectSetWork({
  name: 'manifests',
  objects: async ({ cluster }) => {
    const objects = await readManifests(cluster)
    // An object that quorate declares too would be applied twice by the same field manager, and
    // each apply would remove the fields of the other.
    const reservedKeys = new Set(
      [...listCoreObjects(cluster), ...builtInObjects(cluster)].map(getObjectKey),
    )
    const duplicate = objects.find((object) => reservedKeys.has(getObjectKey(object)))
    if (duplicate) {
      throw problemError('addon-not-applied', {
        of: formatObjectName(duplicate),
        reason: 'quorate declares it itself; remove it from the manifest',
      })
    }

    return objects
  },
})
