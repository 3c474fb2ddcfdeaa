// Reads and writes a cluster's two change records. The "intended" record is written before a change
// starts, and the "applied" record when it completes, so a newer intended record means an
// unfinished change. Both are stored locally, and on the control planes for other operators.

import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { hostname, userInfo } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { replaceFile } from '../../base/atomic-file.js'
import { forgetSnapshot, oncePerPass } from '../../base/pass.js'
import { sha256 } from '../../base/sha256.js'
import { discardError } from '../../base/trace.js'
import { compareVersions, isOlderVersion } from '../../base/version.js'
import { withHeldVersions } from '../../config/component-versions.js'
import { getPodNetworkMode } from '../../features/pod-network/model.js'
import type { Fleet } from '../../machine/fleet.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  getTopology,
  listApiEndpoints,
  type MachineSpec,
} from '../../model/cluster.js'
import type { FileSpec } from '../../model/managed-file.js'
import { saveBackupKeys } from '../../pki/backup-key.js'
import { casDigest } from '../../pki/cas.js'
import { readUnfinishedRotation } from '../../pki/rotation.js'
import { exportLeaves } from '../../pki/share-leaves.js'
import { appliedPath, intendedPath, sharedLeavesPath } from '../../render/identity.js'
import {
  type ChangeRecord,
  formatChange,
  parseChange,
  type UnfinishedRestore,
} from './change-record.js'
import type { StateDir } from './state.js'
import { getVersionBefore, type VersionRecord } from './version-record.js'

const readChangeRecord = oncePerPass(async (path: string): Promise<ChangeRecord | undefined> => {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return discardError(error)
    throw error
  })

  return text === undefined ? undefined : parseChange(text, path)
})

/** Reads the record of the last completed change. Undefined if this computer has none. */
export const readApplied = ({
  cluster,
}: Pick<StateDir, 'cluster'>): Promise<ChangeRecord | undefined> => readChangeRecord(cluster)

/** Returns `intended` if that change was not completed. */
export const selectUnfinishedChange = (
  applied: ChangeRecord | undefined,
  intended: ChangeRecord | undefined,
): ChangeRecord | undefined =>
  intended && intended.generation > (applied?.generation ?? 0) ? intended : undefined

/**
 * Reads the record of a change that was started and not completed. Its machines may have some parts
 * of the cluster, or all of them.
 */
export const readIntended = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
): Promise<ChangeRecord | undefined> =>
  selectUnfinishedChange(await readApplied(state), await readChangeRecord(state.intended))

/** Identifies a change in messages, by its author and time. */
export const describeChange = ({ by, at }: ChangeRecord): string =>
  `the change by ${by} from ${at.slice(0, 16).replace('T', ' ')} UTC`

/** The newest Kubernetes version that may have written the cluster's data. */
export const getNewestDataVersion = (
  applied: ChangeRecord,
  unfinished: ChangeRecord = applied,
): string => {
  const appliedVersion = applied.cluster.kubernetesVersion
  const unfinishedVersion = unfinished.cluster.kubernetesVersion
  return compareVersions(appliedVersion, unfinishedVersion) < 0 ? unfinishedVersion : appliedVersion
}

/** The machines of all unfinished changes. */
export const listUnfinishedMachines = (unfinished: ChangeRecord | undefined): MachineSpec[] => [
  ...(unfinished?.earlier ?? []),
  ...(unfinished?.cluster.machines ?? []),
]

/**
 * The cluster specs of all unfinished changes. Machines may already use their etcd members, load
 * balancers and endpoints.
 */
export const listUnfinishedSpecs = (unfinished: ChangeRecord | undefined): Cluster[] => [
  ...(unfinished?.abandoned ?? []),
  ...(unfinished ? [unfinished.cluster] : []),
]

/**
 * Equal for specs with the same etcd topology, load balancers, API endpoints and pod network: the
 * things through which machines depend on each other.
 */
const getTopologyKey = (cluster: Cluster): string =>
  JSON.stringify([
    getTopology(cluster),
    cluster.balancer,
    balancers(cluster).map((balancer) => balancer.address),
    listApiEndpoints(cluster),
    getPodNetworkMode(cluster),
  ])

/** Reads the spec of the cluster as it runs. */
export const readRunningSpec = async (
  state: Pick<StateDir, 'cluster' | 'intended' | 'served'>,
): Promise<Cluster | undefined> => {
  const applied = await readApplied(state)
  if (applied) return applied.cluster
  if (!existsSync(state.served)) return undefined

  // The first build was not completed, but users may already depend on the cluster.
  return (await readIntended(state))?.cluster
}

/**
 * Reads the running spec, followed by the specs of unfinished changes. Each machine may match any
 * of them. Empty if the cluster has never been in service.
 */
export const readPossibleSpecs = async (
  state: Pick<StateDir, 'cluster' | 'intended' | 'served'>,
): Promise<Cluster[]> => {
  const running = await readRunningSpec(state)
  return running ? [running, ...listUnfinishedSpecs(await readIntended(state))] : []
}

const readLatestChange = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
): Promise<ChangeRecord | undefined> => (await readIntended(state)) ?? (await readApplied(state))

/** The last change of the Kubernetes version, completed or not. Undefined if there was none. */
export const readVersionRecord = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
): Promise<VersionRecord | undefined> => (await readLatestChange(state))?.versionChange

/**
 * The digest of the binaries of a Kubernetes version that the machines run, or ran before the last
 * upgrade.
 */
export const readRecordedDigest = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
  version: string,
): Promise<string | undefined> => (await readLatestChange(state))?.kubernetesDigests?.[version]

export const readDownloadDigests = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
): Promise<ChangeRecord['downloadDigests']> => (await readLatestChange(state))?.downloadDigests

export const writeApplied = (
  { cluster }: Pick<StateDir, 'cluster'>,
  applied: ChangeRecord,
): Promise<void> => replaceFile(cluster, formatChange(applied, 2)).finally(forgetSnapshot)

export const writeIntended = (
  { intended }: Pick<StateDir, 'intended'>,
  change: ChangeRecord,
): Promise<void> => replaceFile(intended, formatChange(change, 2)).finally(forgetSnapshot)

/** Removes paths that are valid only on this computer. */
const withoutLocalPaths = (machine: MachineSpec): MachineSpec => {
  const { identityFile, knownHostsFile, ...ssh } = machine.ssh ?? {}
  return machine.ssh ? { ...machine, ssh } : machine
}

const toShareableSpec = (cluster: Cluster): Cluster => ({
  ...cluster,
  machines: cluster.machines.map(withoutLocalPaths),
})

/** What is needed to record a change, locally and on the hosts. */
export interface RecordingContext extends Pick<ChangeRecord, 'cluster' | 'goal'> {
  fleet: Fleet
  state: StateDir
  /** Digest of the Kubernetes binaries that the change installs, if their version is not pinned. */
  kubernetesDigest?: string | undefined
  /** Those of the bundles that the change installs. They are added to the recorded ones. */
  downloadDigests?: ChangeRecord['downloadDigests']
}

/** Hosts that store the records shared by operators on different computers. */
export const listCoordinationHosts = (cluster: Cluster): MachineSpec[] => {
  const controlPlaneMachines = controlPlanes(cluster)
  return controlPlaneMachines.length > 0 ? controlPlaneMachines : cluster.machines
}

/** What distinguishes one change from another. */
type ChangeContent = Pick<
  ChangeRecord,
  'cluster' | 'goal' | 'authorities' | 'kubernetesDigests' | 'downloadDigests'
>

const mergeDownloadDigests = (
  recorded: ChangeRecord['downloadDigests'],
  added: ChangeRecord['downloadDigests'],
): Pick<ChangeRecord, 'downloadDigests'> => {
  const downloadDigests = { ...added, ...recorded }
  return Object.keys(downloadDigests).length > 0 ? { downloadDigests } : {}
}

const readChangeContent = async ({
  cluster,
  goal,
  state,
  kubernetesDigest,
  downloadDigests,
}: RecordingContext): Promise<ChangeContent> => ({
  cluster: withHeldVersions(cluster, cluster.heldVersions),
  ...(goal ? { goal: withHeldVersions(goal, goal.heldVersions) } : {}),
  ...mergeDownloadDigests(await readDownloadDigests(state), downloadDigests),
  authorities: await casDigest(state.pki, cluster.etcd),
  ...(kubernetesDigest
    ? { kubernetesDigests: { [cluster.kubernetesVersion]: kubernetesDigest } }
    : {}),
})

const matchesContent = (
  change: ChangeRecord | undefined,
  content: ChangeContent,
): change is ChangeRecord => {
  if (!change) return false

  const hasSameBinaries = Object.entries(content.kubernetesDigests ?? {}).every(
    ([version, digest]) => change.kubernetesDigests?.[version] === digest,
  )
  const hasSameCAs = change.authorities === undefined || change.authorities === content.authorities
  if (!hasSameBinaries || !hasSameCAs) return false
  if (!isDeepStrictEqual(change.downloadDigests, content.downloadDigests)) return false

  return isDeepStrictEqual([change.cluster, change.goal], [content.cluster, content.goal])
}

const pickDigests = (
  versions: readonly (string | undefined)[],
  digests: ChangeRecord['kubernetesDigests'] = {},
): Pick<ChangeRecord, 'kubernetesDigests'> => {
  const entries = Object.entries(digests).filter(([version]) => versions.includes(version))
  return entries.length > 0 ? { kubernetesDigests: Object.fromEntries(entries) } : {}
}

/** Starts a new version record if the version changes, and otherwise keeps the previous one. */
const getNextVersionRecord = (
  to: string,
  lastApplied: ChangeRecord | undefined,
  unfinished: ChangeRecord | undefined,
): VersionRecord | undefined => {
  const previousRecord = (unfinished ?? lastApplied)?.versionChange
  const appliedVersion = (lastApplied ?? unfinished)?.cluster.kubernetesVersion ?? to
  const from = getVersionBefore(appliedVersion, previousRecord, to)

  return from === to ? previousRecord : { from, to, ended: false }
}

/** The specs of unfinished changes whose topology differs from `cluster`, one for each topology. */
const listAbandonedSpecs = (cluster: Cluster, unfinished: ChangeRecord | undefined): Cluster[] => {
  const specs = listUnfinishedSpecs(unfinished).filter(
    (spec) => getTopologyKey(spec) !== getTopologyKey(cluster),
  )
  const specByTopology = new Map(specs.map((spec) => [getTopologyKey(spec), spec]))
  return [...specByTopology.values()]
}

/**
 * Builds the record of a new change. It carries over what an unfinished change may have left
 * behind.
 */
const buildNextChange = (
  content: ChangeContent,
  lastApplied: ChangeRecord | undefined,
  unfinished: ChangeRecord | undefined,
): ChangeRecord => {
  const { cluster, goal, authorities: caDigest } = content
  const versionChange = getNextVersionRecord(cluster.kubernetesVersion, lastApplied, unfinished)
  const digests = {
    ...(unfinished ?? lastApplied)?.kubernetesDigests,
    ...content.kubernetesDigests,
  }

  const earlierMachines = listUnfinishedMachines(unfinished).filter(
    (machine) => !cluster.machines.some(({ address }) => address === machine.address),
  )
  const abandonedSpecs = listAbandonedSpecs(cluster, unfinished)

  return {
    v: 1,
    generation: Math.max(lastApplied?.generation ?? 0, unfinished?.generation ?? 0) + 1,
    at: new Date().toISOString(),
    by: `${userInfo().username}@${hostname()}`,
    certificates: '',
    ...(caDigest ? { authorities: caDigest } : {}),
    cluster,
    ...(goal ? { goal } : {}),
    ...pickDigests([cluster.kubernetesVersion, versionChange?.from], digests),
    ...(content.downloadDigests ? { downloadDigests: content.downloadDigests } : {}),
    ...(versionChange ? { versionChange } : {}),
    ...(unfinished?.restore ? { restore: unfinished.restore } : {}),
    ...(earlierMachines.length > 0 ? { earlier: earlierMachines } : {}),
    ...(abandonedSpecs.length > 0 ? { abandoned: abandonedSpecs } : {}),
  }
}

/**
 * Writes to all hosts that store records, and returns when one has them, which is sufficient for
 * other operators. With `waitForAll`, waits for each host. Hosts that do not respond get the
 * records with the next change.
 */
const writeToHosts = async (
  { cluster, fleet, state: { providerName } }: RecordingContext,
  files: readonly FileSpec[],
  { waitForAll = false }: { waitForAll?: boolean } = {},
): Promise<void> => {
  if (providerName === 'lab' && !cluster.backup) return

  const writes = listCoordinationHosts(cluster).map(({ name }) => fleet.machine(name).write(files))
  if (waitForAll) await Promise.allSettled(writes)
  await Promise.any(writes).catch((error: AggregateError) => {
    throw error.errors[0] ?? error
  })
}

const renderRecordFile = (path: string, change: ChangeRecord): FileSpec => ({
  path,
  content: formatChange({
    ...change,
    cluster: toShareableSpec(change.cluster),
    ...(change.goal ? { goal: toShareableSpec(change.goal) } : {}),
    ...(change.earlier ? { earlier: change.earlier.map(withoutLocalPaths) } : {}),
    ...(change.abandoned ? { abandoned: change.abandoned.map(toShareableSpec) } : {}),
  }),
  mode: 0o600,
})

/**
 * Records a change before its first step. If it fails or this computer is lost, the machines that
 * it has added are still known. Applying the same file again is not a change.
 */
export const recordIntended = async (context: RecordingContext): Promise<void> => {
  const { cluster, state } = context
  if (cluster.backup) await saveBackupKeys(state)

  const [lastApplied, unfinished, content] = await Promise.all([
    readApplied(state),
    readIntended(state),
    readChangeContent(context),
  ])

  // An earlier version of quorate did not record the keys from before the rotation, so a rotation
  // must count as a change even if the record matches.
  const hasUnrecordedRotation =
    lastApplied?.authorities === undefined &&
    (await readUnfinishedRotation(state.pki)) !== undefined
  if (!unfinished && !hasUnrecordedRotation && matchesContent(lastApplied, content)) return

  const change = matchesContent(unfinished, content)
    ? unfinished
    : buildNextChange(content, lastApplied, unfinished)
  if (change !== unfinished) await writeIntended(state, change)

  // Only this computer changes a lab, and its machines may not run yet, so they get no copy.
  if (state.providerName === 'hosts') {
    await writeToHosts(context, [renderRecordFile(intendedPath, change)])
  }
}

/**
 * Records the stage that a restore has reached, or undefined when it has finished. Each record
 * counts as a change, so that other operators notice it.
 */
export const recordRestoreStage = async (
  context: RecordingContext,
  restore: UnfinishedRestore | undefined,
): Promise<void> => {
  const { state } = context
  const [lastApplied, unfinished] = await Promise.all([readApplied(state), readIntended(state)])
  if (!restore && !unfinished?.restore) return

  const content = unfinished ?? (await readChangeContent(context))
  const { restore: _, ...change } = buildNextChange(content, lastApplied, unfinished)
  const record = { ...change, ...(restore ? { restore } : {}) }

  await writeIntended(state, record)
  if (state.providerName === 'hosts') {
    await writeToHosts(context, [renderRecordFile(intendedPath, record)], { waitForAll: true })
  }
}

/** Marks a change as completed, and drops the fields that only an unfinished change has. */
const toCompletedChange = (change: ChangeRecord, certificates: string): ChangeRecord => {
  const { versionChange, restore: _, earlier: _machines, abandoned: _clusters, ...rest } = change

  return {
    ...rest,
    certificates,
    ...(versionChange ? { versionChange: { ...versionChange, ended: true } } : {}),
  }
}

/**
 * The versions whose digests stay on record. The previous version is forgotten after a downgrade,
 * so that another build of it can be tried.
 */
const listRetainedVersions = (version: string, { versionChange }: ChangeRecord): string[] => {
  const wasUpgrade = versionChange !== undefined && isOlderVersion(versionChange.from, version)
  return wasUpgrade ? [version, versionChange.from] : [version]
}

/**
 * Records a completed change. Applying the same file again is not a change, unless certificates
 * were renewed.
 */
export const recordApplied = async (context: RecordingContext): Promise<void> => {
  const { state } = context
  const [lastApplied, unfinished, leafCertificates, content] = await Promise.all([
    readApplied(state),
    readIntended(state),
    exportLeaves(state.pki),
    readChangeContent(context),
  ])

  const certificates = sha256(leafCertificates)
  const isUnchanged =
    !unfinished &&
    lastApplied?.certificates === certificates &&
    matchesContent(lastApplied, content)
  const change = matchesContent(unfinished, content)
    ? unfinished
    : buildNextChange(content, lastApplied, unfinished)
  const completedChange = isUnchanged ? lastApplied : toCompletedChange(change, certificates)

  const { kubernetesDigests: _, ...fields } = { ...completedChange, ...content }
  const versions = listRetainedVersions(content.cluster.kubernetesVersion, change)
  const applied = { ...fields, ...pickDigests(versions, completedChange.kubernetesDigests) }
  await writeApplied(state, applied)

  const leavesFile = { path: sharedLeavesPath, content: leafCertificates, mode: 0o600 }
  await writeToHosts(context, [leavesFile, renderRecordFile(appliedPath, applied)], {
    waitForAll: true,
  })
}
