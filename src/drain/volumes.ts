import type { KubernetesObject } from '../client/kubernetes-object.js'
import type { NodeClient } from './access.js'
import { listVolumeClaims, type OwnerReference, type Pod } from './pods.js'
import type { NodeSelector } from './selectors.js'

interface VolumeAttachment extends KubernetesObject {
  spec: { nodeName: string; source: { persistentVolumeName?: string } }
}

interface VolumeClaim extends KubernetesObject {
  spec?: { volumeName?: string }
}

interface Volume extends KubernetesObject {
  spec?: { local?: object; hostPath?: object; nodeAffinity?: { required?: NodeSelector } }
}

/** A claim whose volume can be used only on some nodes. */
export interface PinnedVolume {
  /** namespace/name */
  claim: string
  nodes: NodeSelector
  /**
   * The data is on the disk of a machine. Otherwise it is on a disk of a zone, which outlives the
   * machines there.
   */
  isLocal: boolean
}

const claimPath = (claim: string): string =>
  `/api/v1/namespaces/${claim.replace('/', '/persistentvolumeclaims/')}`

/**
 * Volumes that are still attached to the node, except those of pods that stay there. They cannot be
 * attached to another node yet.
 */
export const attachedVolumes = async (
  client: NodeClient,
  node: string,
  staying: readonly Pod[],
): Promise<string[]> => {
  const { items } = await client.list<VolumeAttachment>('/apis/storage.k8s.io/v1/volumeattachments')
  const attached = items
    .filter((item) => item.spec.nodeName === node)
    .map((item) => item.spec.source.persistentVolumeName ?? item.metadata.name)
  if (attached.length === 0) return []

  const kept = await Promise.all(
    staying
      .flatMap(listVolumeClaims)
      .map(async (claim) => (await client.find<VolumeClaim>(claimPath(claim)))?.spec?.volumeName),
  )

  return attached.filter((name) => !kept.includes(name))
}

/**
 * Nobody needs the data of a claim that a user has deleted, or of one that ends with its pod (an
 * ephemeral volume).
 */
const isNeeded = ({ metadata }: VolumeClaim): boolean =>
  metadata.deletionTimestamp === undefined &&
  !((metadata.ownerReferences ?? []) as OwnerReference[]).some(({ kind }) => kind === 'Pod')

const isOfZone = ({ nodeSelectorTerms }: NodeSelector): boolean =>
  nodeSelectorTerms.every(({ matchExpressions = [], matchFields = [] }) =>
    [...matchExpressions, ...matchFields].every(({ key }) => /(zone|region|location)$/.test(key)),
  )

/** All claims with data that only some nodes can use, whether or not a pod uses them now. */
export const pinnedVolumes = async (client: NodeClient): Promise<PinnedVolume[]> => {
  const { items } = await client.list<Volume>('/api/v1/persistentvolumes')
  const pinned = new Map(
    items
      .filter(({ spec }) => spec?.nodeAffinity?.required)
      .map(({ metadata, spec }) => [metadata.name, spec]),
  )
  if (pinned.size === 0) return []

  const claims = (await client.list<VolumeClaim>('/api/v1/persistentvolumeclaims')).items.filter(
    isNeeded,
  )
  return claims.flatMap(({ metadata: { namespace, name }, spec }) => {
    const volume = pinned.get(spec?.volumeName ?? '')
    const nodes = volume?.nodeAffinity?.required
    return nodes
      ? [
          {
            claim: `${namespace}/${name}`,
            nodes,
            isLocal: Boolean(volume.local ?? volume.hostPath) || !isOfZone(nodes),
          },
        ]
      : []
  })
}
