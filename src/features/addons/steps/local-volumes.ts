// Reads the volumes of local-path-provisioner: their objects, and their directories on the nodes.

import { basename } from 'node:path/posix'
import type { CallOptions } from '../../../client/http-message.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { PersistentVolume, PersistentVolumeClaim } from '../../../client/kubernetes-storage.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { provisionerName, volumesDirectory } from '../render/local-storage.js'

export const volumesPath = '/api/v1/persistentvolumes'
export const provisionedByAnnotation = 'pv.kubernetes.io/provisioned-by'
export const selectedNodeAnnotation = 'local.path.provisioner/selected-node'

/** The volumes and claims of all classes. */
export interface Storage {
  volumes: PersistentVolume[]
  claims: PersistentVolumeClaim[]
}

/** Reads the claims last, so that none is missing for a volume that is in use. */
export const readStorage = async (
  client: Pick<KubernetesClient, 'list'>,
  call?: CallOptions,
): Promise<Storage> => {
  const volumes = await client.list<PersistentVolume>(volumesPath, call)
  const claims = await client.list<PersistentVolumeClaim>('/api/v1/persistentvolumeclaims', call)

  return { volumes: volumes.items, claims: claims.items }
}

export const isProvisioned = ({ metadata }: PersistentVolume): boolean =>
  metadata.annotations?.[provisionedByAnnotation] === provisionerName

export const getVolumePath = ({ spec }: PersistentVolume): string | undefined =>
  (spec?.local ?? spec?.hostPath)?.path

/** The node to which a volume is pinned by its name. */
export const getVolumeNode = ({ metadata, spec }: PersistentVolume): string | undefined => {
  const [term, otherTerm] = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? []
  const { values = [] } = term?.matchExpressions?.find(({ key }) => key.endsWith('/hostname')) ?? {}
  const pinnedNode = values.length === 1 && !otherTerm ? values[0] : undefined

  return metadata.annotations?.[selectedNodeAnnotation] || pinnedNode
}

export const findClaim = (
  { spec }: PersistentVolume,
  claims: readonly PersistentVolumeClaim[],
): PersistentVolumeClaim | undefined =>
  claims.find(({ metadata }) => metadata.uid === spec?.claimRef?.uid)

/** A StatefulSet can also make a pod the owner of a claim, but names it differently. */
export const isEphemeralClaim = ({ metadata }: PersistentVolumeClaim): boolean =>
  (metadata.ownerReferences ?? []).some(
    ({ kind, name }) => kind === 'Pod' && metadata.name.startsWith(`${name}-`),
  )

/** What the provisioner has written into the name of a directory: pvc-UID_NAMESPACE_CLAIM. */
export interface DirectoryName {
  volume: string
  claimRef: { uid: string; namespace: string; name: string }
}

export const parseDirectoryName = (path: string): DirectoryName | undefined => {
  const match = /^(pvc-([-0-9a-f]{36}))_([-a-z0-9]+)_([-.a-z0-9]+)$/.exec(basename(path))
  if (!match) return undefined

  const [, volume = '', uid = '', namespace = '', name = ''] = match
  return { volume, claimRef: { uid, namespace, name } }
}

/** The volumes that refer to this directory of a node, or to a part of it. */
export const listVolumesAt = (
  volumes: readonly PersistentVolume[],
  node: string,
  path: string,
): PersistentVolume[] =>
  volumes.filter(
    (volume) =>
      `${getVolumePath(volume)}/`.startsWith(`${path}/`) &&
      (getVolumeNode(volume) ?? node) === node,
  )

export interface VolumeDirectory {
  /** Undefined if it was not measured in time. */
  sizeBytes: number | undefined
  /** Its file system. */
  disk: { sizeBytes: number; freeBytes: number }
  /** Undefined if the file system does not record it. */
  bornMs: number | undefined
  changedMs: number
  isEmpty: boolean
}

export interface VolumeDirectories {
  /** The paths of all directories that the provisioner has created. */
  entries: string[]
  /** Those of the requested paths that exist. */
  byPath: Map<string, VolumeDirectory>
}

/** `measuringSeconds` limits the time for the sizes. */
export const readVolumeDirectories = async (
  machine: Pick<Machine, 'sh'>,
  paths: readonly string[] = [],
  measuringSeconds = 0,
): Promise<VolumeDirectories> => {
  const script = guestScript('observe/volumes.sh', {
    directory: volumesDirectory,
    paths: paths.join('\n'),
    seconds: measuringSeconds,
  })
  const { stdout } = await machine.sh(script, { timeoutMs: (measuringSeconds + 30) * 1000 })

  const byPath = new Map<string, VolumeDirectory>()
  const lines = stdout.matchAll(/^volume (\d+|-) (\d+) (-?\d+) (\d+) (\d+) (\w+) (.+)$/gm)
  for (const [, kib, diskKib, freeKib, born, changed, content, path = ''] of lines) {
    byPath.set(path, {
      sizeBytes: kib === '-' ? undefined : Number(kib) * 1024,
      disk: { sizeBytes: Number(diskKib) * 1024, freeBytes: Number(freeKib) * 1024 },
      bornMs: Number(born) * 1000 || undefined,
      changedMs: Number(changed) * 1000,
      isEmpty: content === 'empty',
    })
  }

  const entries = [...stdout.matchAll(/^entry (.+)$/gm)].map(([, path = '']) => path)
  return { entries, byPath }
}
