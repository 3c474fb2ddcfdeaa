import type { KubernetesObject } from '../client/kubernetes-object.js'
import { listVolumeClaims, type OwnerReference, type Pod } from '../client/kubernetes-pod.js'
import type { NodeSelector } from '../client/kubernetes-selector.js'
import type { NodeClient } from './access.js'

interface VolumeAttachment extends KubernetesObject {
  spec: { nodeName: string; source: { persistentVolumeName?: string } }
}

interface VolumeClaim extends KubernetesObject {
  spec?: { volumeName?: string }
}

interface Volume extends KubernetesObject {
  spec?: { local?: object; hostPath?: object; nodeAffinity?: { required?: NodeSelector } }
}

/** A PersistentVolumeClaim whose volume can be used only on some nodes. */
export interface PinnedVolume {
  /** namespace/name */
  claim: string
  nodes: NodeSelector
  /**
   * The data is on a machine's own disk. Otherwise it is on a zonal disk, which outlives the
   * machines of its zone.
   */
  isLocal: boolean
}

const claimPath = (claim: string): string =>
  `/api/v1/namespaces/${claim.replace('/', '/persistentvolumeclaims/')}`

/**
 * Volumes that are still attached to the node, except those of pods that stay there. They cannot be
 * attached to another node yet.
 */
export const listAttachedVolumes = async (
  client: NodeClient,
  node: string,
  stayingPods: readonly Pod[],
): Promise<string[]> => {
  const { items } = await client.list<VolumeAttachment>('/apis/storage.k8s.io/v1/volumeattachments')
  const volumeNames = items
    .filter((item) => item.spec.nodeName === node)
    .map((item) => item.spec.source.persistentVolumeName ?? item.metadata.name)
  if (volumeNames.length === 0) return []

  const claimPaths = stayingPods.flatMap(listVolumeClaims).map(claimPath)
  const claims = await Promise.all(claimPaths.map((path) => client.find<VolumeClaim>(path)))
  const volumesInUse = claims.map((claim) => claim?.spec?.volumeName)

  return volumeNames.filter((name) => !volumesInUse.includes(name))
}

/** Whether the data still matters: the claim is neither deleted nor an ephemeral volume. */
const isNeeded = ({ metadata }: VolumeClaim): boolean => {
  const owners = (metadata.ownerReferences ?? []) as OwnerReference[]
  const isEphemeral = owners.some(({ kind }) => kind === 'Pod')
  return metadata.deletionTimestamp === undefined && !isEphemeral
}

const isZonal = ({ nodeSelectorTerms }: NodeSelector): boolean =>
  nodeSelectorTerms.every(({ matchExpressions = [], matchFields = [] }) =>
    [...matchExpressions, ...matchFields].every(({ key }) => /(zone|region|location)$/.test(key)),
  )

/** All claims with data that only some nodes can use, whether or not a pod uses them now. */
export const listPinnedVolumes = async (client: NodeClient): Promise<PinnedVolume[]> => {
  const { items } = await client.list<Volume>('/api/v1/persistentvolumes')
  const specsByVolume = new Map(
    items
      .filter(({ spec }) => spec?.nodeAffinity?.required)
      .map(({ metadata, spec }) => [metadata.name, spec]),
  )
  if (specsByVolume.size === 0) return []

  const claims = await client.list<VolumeClaim>('/api/v1/persistentvolumeclaims')
  const volumes: PinnedVolume[] = []
  for (const { metadata, spec } of claims.items.filter(isNeeded)) {
    const volume = specsByVolume.get(spec?.volumeName ?? '')
    const nodes = volume?.nodeAffinity?.required
    if (!nodes) continue

    const isLocal = Boolean(volume.local ?? volume.hostPath) || !isZonal(nodes)
    volumes.push({ claim: `${metadata.namespace}/${metadata.name}`, nodes, isLocal })
  }

  return volumes
}
