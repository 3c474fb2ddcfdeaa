// Reads and changes which add-on an object belongs to. This ownership is stored in labels,
// annotations and field managers, and is unrelated to Kubernetes ownerReferences.

import {
  fieldManager,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { findApplyEntry, getManagedFields } from '../../../steps/edits/object-fields.js'
import { addonLabel } from '../render/built-in.js'

/**
 * Labels the objects that quorate has created. Only these are ever deleted, because a manifest can
 * also add a field to somebody else's object.
 */
export const pruneLabel = 'quorate.dev/prune'

/**
 * The add-on that an object belongs to and is deleted with: `built-in`, `manifests` or `Release
 * NAMESPACE/NAME`.
 */
export type AddonOwner = string

const releaseNameAnnotation = 'meta.helm.sh/release-name'
const releaseNamespaceAnnotation = 'meta.helm.sh/release-namespace'

export const isRelease = (owner: AddonOwner): boolean => owner.startsWith('Release ')

/** An owner's server-side apply field manager. quorate's own components have no owner. */
export const getFieldManager = (owner: AddonOwner | undefined): string =>
  owner && isRelease(owner) ? 'helm' : fieldManager

export const getAddonOwner = ({
  metadata: { labels = {}, annotations = {} },
}: KubernetesObject): AddonOwner | undefined => {
  if (labels[pruneLabel] === 'true') return labels[addonLabel]

  return (
    annotations[releaseNameAnnotation] &&
    `Release ${annotations[releaseNamespaceAnnotation]}/${annotations[releaseNameAnnotation]}`
  )
}

/** An object with the labels and annotations by which its owner recognises it. */
export const withOwnerMarks = (owner: AddonOwner, object: KubernetesObject): KubernetesObject => {
  const { [addonLabel]: _addon, [pruneLabel]: _prune, ...labels } = object.metadata.labels ?? {}
  const {
    [releaseNameAnnotation]: _name,
    [releaseNamespaceAnnotation]: _namespace,
    ...annotations
  } = object.metadata.annotations ?? {}

  if (isRelease(owner)) {
    const [, namespace, name] = owner.split(/[ /]/)
    Object.assign(annotations, {
      [releaseNameAnnotation]: name,
      [releaseNamespaceAnnotation]: namespace,
    })
    Object.assign(labels, { 'app.kubernetes.io/managed-by': 'Helm' })
  } else {
    Object.assign(labels, { [addonLabel]: owner, [pruneLabel]: 'true' })
  }

  return { ...object, metadata: { ...object.metadata, labels, annotations } }
}

/**
 * Copies a live object as if `newOwner` had created it. The new owner's apply then has no
 * conflicts, and removes the fields that it does not declare.
 */
export const withNewOwner = (live: KubernetesObject, newOwner: AddonOwner): KubernetesObject => {
  const manager = getFieldManager(newOwner)
  const previousEntry = findApplyEntry(live, getFieldManager(getAddonOwner(live)))
  const newEntry = findApplyEntry(live, manager)

  const managedFields = getManagedFields(live).flatMap((entry) => {
    if (entry !== previousEntry || entry === newEntry) return [entry]
    return newEntry ? [] : [{ ...entry, manager }]
  })

  return withOwnerMarks(newOwner, { ...live, metadata: { ...live.metadata, managedFields } })
}

/**
 * Transfers an object to `newOwner` by patching its metadata. The steps of both owners call this,
 * because either can run first.
 */
export const transferOwnership = async (
  client: KubernetesClient,
  object: KubernetesObject,
  newOwner: AddonOwner,
): Promise<void> => {
  const live = await findLiveObject(client, object)
  if (!live || getAddonOwner(live) === newOwner) return

  // The value contains the resourceVersion, so the patch fails if the object has changed.
  await client.patch(
    await client.getObjectPath(live),
    [{ op: 'replace', path: '/metadata', value: withNewOwner(live, newOwner).metadata }],
    { type: 'json' },
  )
}
