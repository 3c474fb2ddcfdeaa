// After a restore, the PersistentVolumes date from the backup, but their directories do not.

import { describeError } from '../../../base/describe-error.js'
import { discardError } from '../../../base/trace.js'
import { ApiError, type KubernetesClient } from '../../../client/kubernetes.js'
import type { PersistentVolume } from '../../../client/kubernetes-storage.js'
import { queryApiServer } from '../../../drain/access.js'
import { nodes } from '../../../model/cluster.js'
import type { StepContext } from '../../../steps/context.js'
import { localStorage, provisionerName, storageClassName } from '../render/local-storage.js'
import {
  type DirectoryName,
  findClaim,
  getVolumeNode,
  getVolumePath,
  isProvisioned,
  listVolumesAt,
  parseDirectoryName,
  provisionedByAnnotation,
  readStorage,
  readVolumeDirectories,
  type Storage,
  selectedNodeAnnotation,
  type VolumeDirectory,
} from './local-volumes.js'
import { retainVolumes } from './reclaim-policy.js'

/** A directory has no size limit, so its capacity is that of the disk, and any claim fits. */
const buildVolume = (
  { volume, claimRef }: DirectoryName,
  node: string,
  path: string,
  { disk }: VolumeDirectory,
): PersistentVolume => {
  const onNode = { key: 'kubernetes.io/hostname', operator: 'In' as const, values: [node] }
  const spec = {
    storageClassName,
    persistentVolumeReclaimPolicy: 'Retain',
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: `${Math.ceil(disk.sizeBytes / 2 ** 30)}Gi` },
    claimRef,
    local: { path },
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
  }

  const annotations = { [provisionedByAnnotation]: provisionerName, [selectedNodeAnnotation]: node }
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: volume, annotations },
    spec,
  }
}

/** The provisioner creates the volume of a claim that was pending at the time of the backup. */
const createUnlessExists = (client: KubernetesClient, volume: PersistentVolume): Promise<unknown> =>
  client.create(volume).catch((error: unknown) => {
    if (!(error instanceof ApiError && error.status === 409)) throw error
    discardError(error)
  })

const registerNewerVolumes = async (ctx: StepContext, node: string): Promise<void> => {
  const machine = ctx.fleet.machine(node)
  const { entries } = await readVolumeDirectories(machine)
  if (entries.length === 0) return

  const { volumes } = await queryApiServer(ctx, (client) => readStorage(client))
  const paths = entries.filter((path) => listVolumesAt(volumes, node, path).length === 0)

  for (const [path, directory] of (await readVolumeDirectories(machine, paths)).byPath) {
    const name = parseDirectoryName(path)
    if (!name || directory.isEmpty) continue

    const volume = buildVolume(name, node, path, directory)
    await queryApiServer(ctx, (client) => createUnlessExists(client, volume))

    const claim = `${name.claimRef.namespace}/${name.claimRef.name}`
    const text = `has data of the claim ${claim} that the backup does not know. It is kept as the volume ${name.volume}: quorate set-aside list`
    ctx.emit({ type: 'note', level: 'warning', text, machine: node })
  }
}

/**
 * Gives the directories that the backup does not know a PersistentVolume. If the cluster retains
 * volumes, so do those of an earlier backup. A failure is only a warning, because the data stays.
 */
export const findVolumesAgain = async (
  ctx: StepContext,
  skippedMachines: readonly string[],
): Promise<void> => {
  const { cluster, emit, signal } = ctx
  if (!localStorage.isOn(cluster)) return

  const warn = (failure: string) => (error: unknown) => {
    signal?.throwIfAborted()
    emit({ type: 'note', level: 'warning', text: `${failure}: ${describeError(error)}` })
  }

  if (cluster.addons?.volumeReclaimPolicy === 'Retain') {
    await queryApiServer(ctx, retainVolumes).catch(warn('some volumes still end with their claims'))
  }

  const searches = nodes(cluster)
    .filter(({ name }) => !skippedMachines.includes(name))
    .map(({ name }) =>
      registerNewerVolumes(ctx, name).catch(warn(`could not look for newer volumes on ${name}`)),
    )
  await Promise.all(searches)
}

/** A claim whose volume does not have the data that it had at the time of the backup. */
export interface LostVolume {
  /** namespace/name */
  claim: string
  reason: string
  /** The kubelet has created the directory again, so pods start without their data. */
  startsEmpty: boolean
}

interface PinnedClaim {
  claim: string
  volume: PersistentVolume
  node: string
  path: string
}

const listPinnedClaims = ({ volumes, claims }: Storage): PinnedClaim[] =>
  volumes.flatMap((volume) => {
    const { metadata } = findClaim(volume, claims) ?? {}
    const [node, path] = [getVolumeNode(volume), getVolumePath(volume)]
    if (!metadata || metadata.deletionTimestamp || !node || !path) return []
    // The data of an ephemeral volume is not expected back.
    if (metadata.ownerReferences?.some(({ kind }) => kind === 'Pod')) return []

    return { claim: `${metadata.namespace}/${metadata.name}`, volume, node, path }
  })

/** Only a hostPath is created on demand. Without a time of birth, an empty one is suspect. */
const isRecreated = (
  { volume }: PinnedClaim,
  { bornMs, isEmpty }: VolumeDirectory,
  startedMs: number | undefined,
): boolean => {
  if (!volume.spec?.hostPath) return false
  return bornMs && startedMs ? bornMs >= startedMs - 1000 : isEmpty && isProvisioned(volume)
}

/** `startedMs` is when the restore began, if that is known. Asks no `skippedMachines`. */
export const findLostVolumes = async (
  ctx: StepContext,
  skippedMachines: readonly string[],
  startedMs: number | undefined,
): Promise<LostVolume[]> => {
  const pinnedClaims = listPinnedClaims(await queryApiServer(ctx, (client) => readStorage(client)))
  const { items: nodeObjects } = await queryApiServer(ctx, (client) => client.list('/api/v1/nodes'))

  const inspectNode = async (node: string): Promise<LostVolume[]> => {
    const claims = pinnedClaims.filter((claim) => claim.node === node)
    const exists = nodeObjects.some(({ metadata }) =>
      [metadata.name, metadata.labels?.['kubernetes.io/hostname']].includes(node),
    )
    if (!exists) {
      const reason = `is on ${node}, which is not in the cluster`
      return claims.map(({ claim }) => ({ claim, reason, startsEmpty: false }))
    }

    const isManaged = nodes(ctx.cluster).some(({ name }) => name === node)
    if (!isManaged || skippedMachines.includes(node)) return []

    const paths = claims.map(({ path }) => path)
    const { byPath } = await readVolumeDirectories(ctx.fleet.machine(node), paths)

    return claims.flatMap((pinned) => {
      const { claim, path, volume } = pinned
      const directory = byPath.get(path)
      if (directory && !isRecreated(pinned, directory, startedMs)) return []

      const reason = `has lost its directory ${node}:${path}`
      return { claim, reason, startsEmpty: volume.spec?.hostPath !== undefined }
    })
  }

  const nodeNames = new Set(pinnedClaims.map(({ node }) => node))
  return (await Promise.all([...nodeNames].map(inspectNode))).flat()
}
