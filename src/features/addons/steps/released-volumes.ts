// Lists and deletes released volumes: local volumes whose claim is gone, and whose data is kept.

import { describeError } from '../../../base/describe-error.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { PersistentVolume } from '../../../client/kubernetes-storage.js'
import { queryApiServer } from '../../../drain/access.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { nodes } from '../../../model/cluster.js'
import type { Loss } from '../../../model/plan.js'
import { problem, problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { volumesDirectory } from '../render/local-storage.js'
import {
  findClaim,
  getVolumeNode,
  getVolumePath,
  isProvisioned,
  listVolumesAt,
  parseDirectoryName,
  readStorage,
  readVolumeDirectories,
  type Storage,
  type VolumeDirectory,
  volumesPath,
} from './local-volumes.js'

export interface ReleasedVolume {
  /** The name of its PersistentVolume, also if that has been deleted. */
  name: string
  /** namespace/name */
  claim: string
  machine: string
  path: string
  /** What is left of it, if not both. */
  lacks?: 'PersistentVolume' | 'directory'
  /** Absent if it could not be measured in time. */
  sizeBytes?: number
  /** Its file system. */
  disk?: VolumeDirectory['disk']
  /** When it was released, or else last changed. ISO 8601. */
  since?: string
}

/** The phase lags behind a user who binds the volume again, so the claims decide too. */
const isReleased = (volume: PersistentVolume, { claims }: Storage): boolean =>
  volume.status?.phase === 'Released' &&
  volume.spec?.claimRef?.uid !== undefined &&
  !findClaim(volume, claims) &&
  !claims.some(({ spec }) => spec?.volumeName === volume.metadata.name)

/** A volume with the policy Delete stays while no provisioner runs, but usually goes in seconds. */
const isBeingDeleted = ({ spec, status }: PersistentVolume): boolean =>
  spec?.persistentVolumeReclaimPolicy === 'Delete' &&
  Date.now() - Date.parse(status?.lastPhaseTransitionTime ?? '') < 120_000

const listReleasedObjects = (storage: Storage): ReleasedVolume[] =>
  storage.volumes.flatMap((volume) => {
    const { metadata, spec, status } = volume
    const [machine, path] = [getVolumeNode(volume), getVolumePath(volume)]
    if (!isProvisioned(volume) || !isReleased(volume, storage) || !machine || !path) return []
    // Somebody may have written a second PersistentVolume for the directory.
    if (isBeingDeleted(volume) || listVolumesAt(storage.volumes, machine, path).length > 1)
      return []

    const claim = `${spec?.claimRef?.namespace}/${spec?.claimRef?.name}`
    const since = status?.lastPhaseTransitionTime
    return { name: metadata.name, claim, machine, path, ...(since ? { since } : {}) }
  })

/** A directory is older than its PersistentVolume, but never older than its claim. */
const listOrphans = (
  { volumes, claims }: Storage,
  machine: string,
  entries: readonly string[],
): ReleasedVolume[] =>
  entries.flatMap((path) => {
    const { volume: name, claimRef } = parseDirectoryName(path) ?? {}
    if (!name || !claimRef || listVolumesAt(volumes, machine, path).length > 0) return []
    if (claims.some(({ metadata }) => metadata.uid === claimRef.uid)) return []

    const claim = `${claimRef.namespace}/${claimRef.name}`
    return { name, claim, machine, path, lacks: 'PersistentVolume' }
  })

const withDirectory = (
  volume: ReleasedVolume,
  directory: VolumeDirectory | undefined,
): ReleasedVolume => {
  if (!directory) return { ...volume, lacks: 'directory', sizeBytes: 0 }

  const { sizeBytes, disk, changedMs } = directory
  const since = new Date(changedMs).toISOString()
  return { since, ...volume, disk, ...(sizeBytes === undefined ? {} : { sizeBytes }) }
}

export interface VolumeSearch {
  /** The machines to ask. Of the others, only the PersistentVolumes are listed. */
  machines: readonly string[]
  getMachine(name: string): Pick<Machine, 'sh'>
  readStorage(): Promise<Storage>
  measuringSeconds: number
}

/** Changes nothing. Throws if the API does not respond. */
export const listReleasedVolumes = async (
  { cluster }: Pick<StepContext, 'cluster'>,
  search: VolumeSearch,
): Promise<{ volumes: ReleasedVolume[]; unknown: { machine: string; reason: string }[] }> => {
  const nodeNames = nodes(cluster).map(({ name }) => name)
  const failures = new Map<string, string>()

  const read = async (machine: string, paths: readonly string[]) => {
    if (!search.machines.includes(machine) || failures.has(machine)) return undefined

    return readVolumeDirectories(search.getMachine(machine), paths, search.measuringSeconds).catch(
      (error: unknown) => void failures.set(machine, describeError(error)),
    )
  }

  // The directories come first, so that a new one is not mistaken for one without a claim.
  const listings = await Promise.all(nodeNames.map((machine) => read(machine, [])))
  const storage = await search.readStorage()
  const releasedObjects = listReleasedObjects(storage)

  const measure = async (machine: string, index: number): Promise<ReleasedVolume[]> => {
    const volumes = [
      ...releasedObjects.filter((volume) => volume.machine === machine),
      ...listOrphans(storage, machine, listings[index]?.entries ?? []),
    ]
    const paths = volumes.map(({ path }) => path)
    const directories = paths.length > 0 ? await read(machine, paths) : undefined

    return directories
      ? volumes.map((volume) => withDirectory(volume, directories.byPath.get(volume.path)))
      : volumes
  }

  const onRemovedNodes = releasedObjects
    .filter(({ machine }) => !nodeNames.includes(machine))
    .map((volume) => withDirectory(volume, undefined))

  return {
    volumes: [...(await Promise.all(nodeNames.map(measure))).flat(), ...onRemovedNodes],
    unknown: [...failures].map(([machine, reason]) => ({ machine, reason })),
  }
}

/** The PersistentVolume names the path, so it must be one that the provisioner could have chosen. */
const isOwnDirectory = ({ name, path }: ReleasedVolume): boolean =>
  parseDirectoryName(path)?.volume === name && /^\/[^\n]+\/pvc-[^/]+$/.test(path)

const requireUnmounted = async (
  machine: Machine,
  { name, path }: ReleasedVolume,
): Promise<void> => {
  const script = guestScript('steps/volume-mounts.sh', { path })
  const [mount] = (await machine.sh(script, { timeoutMs: 60_000 })).stdout.split('\n')
  if (mount) {
    throw problemError('volume-not-released', { name, reason: `it is mounted at ${mount}` })
  }
}

/**
 * Deletes a volume if it is still released. The PersistentVolume goes first, and only in the version
 * that was found released, so no claim can bind it meanwhile. An interrupted run leaves a
 * directory, which is listed again. Throws volume-not-released.
 */
export const deleteReleasedVolume = async (
  ctx: StepContext,
  volume: ReleasedVolume,
): Promise<void> => {
  const { name, machine: node, path } = volume
  const isOnNode = nodes(ctx.cluster).some((candidate) => candidate.name === node)
  const machine = isOnNode ? ctx.fleet.machine(node) : undefined
  if (machine && !isOwnDirectory(volume)) {
    const reason = `${path} is not named like a volume of ${volumesDirectory}, so delete it yourself`
    throw problemError('volume-not-released', { name, reason })
  }

  const deleteObject = async (client: KubernetesClient): Promise<void> => {
    const storage = await readStorage(client)
    const released = [...listReleasedObjects(storage), ...listOrphans(storage, node, [path])]
    if (!released.some((other) => other.machine === node && other.path === path)) {
      throw problemError('volume-not-released', { name, reason: 'it is in use again' })
    }

    for (const { metadata } of listVolumesAt(storage.volumes, node, path)) {
      const ifVersion = metadata.resourceVersion
      await client.delete(`${volumesPath}/${metadata.name}`, { ifVersion })
    }
  }

  if (machine) await requireUnmounted(machine, volume)
  await queryApiServer(ctx, deleteObject)
  await machine?.exec(['rm', '-rf', '--one-file-system', '--', path], { timeoutMs: 1_800_000 })
}

/** The released volumes that leave the cluster with a machine, unless that is lost already. */
export const findReleasedVolumeLosses = async (
  client: KubernetesClient,
  node: string,
  findMachine: () => Promise<Pick<Machine, 'sh'> | undefined>,
): Promise<Loss[]> => {
  const volumes = listReleasedObjects(await readStorage(client)).filter(
    (volume) => volume.machine === node,
  )
  const machine = volumes.length > 0 ? await findMachine() : undefined
  if (!machine) return []

  const { byPath } = await readVolumeDirectories(
    machine,
    volumes.map(({ path }) => path),
  )

  return volumes
    .filter(({ path }) => byPath.get(path)?.isEmpty === false)
    .map(({ name, claim }) => ({
      loses: 'volume',
      application: `PersistentVolume ${name}`,
      problem: problem('released-volume-leaves', { name, claim, node }, { machine: node }),
    }))
}
