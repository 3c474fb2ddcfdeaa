import {
  fieldManager,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { appliedBy, managedFieldsOf } from '../../../steps/edits/object-fields.js'
import { addonLabel } from '../render/built-in.js'

/**
 * On the objects that quorate has created. Only these are ever deleted: a manifest can also add a
 * field to an object of somebody else.
 */
export const pruneLabel = 'quorate.dev/prune'

/** What an object is deleted with: `built-in`, `manifests` or `Release NAMESPACE/NAME`. */
export type Owner = string

const [releaseName, releaseNamespace] = [
  'meta.helm.sh/release-name',
  'meta.helm.sh/release-namespace',
]

export const isRelease = (owner: Owner): boolean => owner.startsWith('Release ')

/** The objects of quorate's own components have no owner. */
export const managerFor = (owner: Owner | undefined): string =>
  owner && isRelease(owner) ? 'helm' : fieldManager

export const ownerOf = ({
  metadata: { labels = {}, annotations = {} },
}: KubernetesObject): Owner | undefined => {
  if (labels[pruneLabel] === 'true') return labels[addonLabel]

  return (
    annotations[releaseName] &&
    `Release ${annotations[releaseNamespace]}/${annotations[releaseName]}`
  )
}

/** An object with the labels and annotations by which its owner recognises it. */
export const markedFor = (owner: Owner, object: KubernetesObject): KubernetesObject => {
  const { [addonLabel]: _addon, [pruneLabel]: _prune, ...labels } = object.metadata.labels ?? {}
  const {
    [releaseName]: _name,
    [releaseNamespace]: _namespace,
    ...annotations
  } = object.metadata.annotations ?? {}

  const [, namespace, name] = owner.split(/[ /]/)
  if (isRelease(owner)) {
    Object.assign(annotations, { [releaseName]: name, [releaseNamespace]: namespace })
  }

  Object.assign(
    labels,
    isRelease(owner)
      ? { 'app.kubernetes.io/managed-by': 'Helm' }
      : { [addonLabel]: owner, [pruneLabel]: 'true' },
  )

  return { ...object, metadata: { ...object.metadata, labels, annotations } }
}

/**
 * A live object as if `heir` had created it. So the heir meets no conflicts, and its apply removes
 * the fields that it does not declare.
 */
export const handedOver = (live: KubernetesObject, heir: Owner): KubernetesObject => {
  const manager = managerFor(heir)
  const [previous, own] = [appliedBy(live, managerFor(ownerOf(live))), appliedBy(live, manager)]
  const managedFields = managedFieldsOf(live).flatMap((entry) =>
    entry !== previous || entry === own ? [entry] : own ? [] : [{ ...entry, manager }],
  )

  return markedFor(heir, { ...live, metadata: { ...live.metadata, managedFields } })
}

/** Changes only metadata. The steps of both owners call it, because either can come first. */
export const handOver = async (
  client: KubernetesClient,
  object: KubernetesObject,
  heir: Owner,
): Promise<void> => {
  const live = await findObject(client, object)
  if (!live || ownerOf(live) === heir) return

  // The value contains the resourceVersion, so the patch fails if the object has changed.
  await client.patch(
    await client.pathOf(live),
    [{ op: 'replace', path: '/metadata', value: handedOver(live, heir).metadata }],
    {
      type: 'json',
    },
  )
}
