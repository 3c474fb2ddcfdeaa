import {
  fieldManager,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { appliedBy, managedFieldsOf } from '../../../steps/edits/object-fields.js'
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
export type Owner = string

const releaseNameAnnotation = 'meta.helm.sh/release-name'
const releaseNamespaceAnnotation = 'meta.helm.sh/release-namespace'

export const isRelease = (owner: Owner): boolean => owner.startsWith('Release ')

/** The objects of quorate's own components have no owner. */
export const managerFor = (owner: Owner | undefined): string =>
  owner && isRelease(owner) ? 'helm' : fieldManager

export const ownerOf = ({
  metadata: { labels = {}, annotations = {} },
}: KubernetesObject): Owner | undefined => {
  if (labels[pruneLabel] === 'true') return labels[addonLabel]

  return (
    annotations[releaseNameAnnotation] &&
    `Release ${annotations[releaseNamespaceAnnotation]}/${annotations[releaseNameAnnotation]}`
  )
}

/** An object with the labels and annotations by which its owner recognises it. */
export const markedFor = (owner: Owner, object: KubernetesObject): KubernetesObject => {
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
export const handedOver = (live: KubernetesObject, newOwner: Owner): KubernetesObject => {
  const manager = managerFor(newOwner)
  const previousEntry = appliedBy(live, managerFor(ownerOf(live)))
  const newEntry = appliedBy(live, manager)

  const managedFields = managedFieldsOf(live).flatMap((entry) => {
    if (entry !== previousEntry || entry === newEntry) return [entry]
    return newEntry ? [] : [{ ...entry, manager }]
  })

  return markedFor(newOwner, { ...live, metadata: { ...live.metadata, managedFields } })
}

/**
 * Transfers an object to `newOwner` by patching its metadata. The steps of both owners call this,
 * because either can run first.
 */
export const handOver = async (
  client: KubernetesClient,
  object: KubernetesObject,
  newOwner: Owner,
): Promise<void> => {
  const live = await findObject(client, object)
  if (!live || ownerOf(live) === newOwner) return

  // The value contains the resourceVersion, so the patch fails if the object has changed.
  await client.patch(
    await client.getObjectPath(live),
    [{ op: 'replace', path: '/metadata', value: handedOver(live, newOwner).metadata }],
    { type: 'json' },
  )
}
