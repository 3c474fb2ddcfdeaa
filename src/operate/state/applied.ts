import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { hostname, userInfo } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { replaceFile } from '../../base/atomic-file.js'
import { sha256 } from '../../base/sha256.js'
import { discardError } from '../../base/trace.js'
import { compareVersions } from '../../config/version-change.js'
import type { Fleet } from '../../machine/fleet.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  entriesOf,
  getTopology,
  type MachineSpec,
} from '../../model/cluster.js'
import type { FileSpec } from '../../model/managed-file.js'
import { casDigest } from '../../pki/authorities.js'
import { unfinishedRotation } from '../../pki/rotation.js'
import { exportLeaves } from '../../pki/share-leaves.js'
import { appliedPath, intendedPath, sharedLeavesPath } from '../../render/identity.js'
import { type Applied, parseChange, type UnfinishedRestore } from './change-record.js'
import type { StateDir } from './state.js'
import { isOlder, type VersionRecord, versionBefore } from './version-record.js'

const read = async (path: string): Promise<Applied | undefined> => {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return discardError(error)
    throw error
  })

  return text === undefined ? undefined : parseChange(text, path)
}

/** Undefined if no change from this computer was completed. */
export const readApplied = ({ cluster }: Pick<StateDir, 'cluster'>): Promise<Applied | undefined> =>
  read(cluster)

/** Returns the begun change if it was not completed. */
export const openChange = (
  applied: Applied | undefined,
  intended: Applied | undefined,
): Applied | undefined =>
  intended && intended.generation > (applied?.generation ?? 0) ? intended : undefined

/**
 * The change that was begun and not completed. Its machines may have some parts of the cluster, or
 * all of them.
 */
export const readIntended = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
): Promise<Applied | undefined> => openChange(await readApplied(state), await read(state.intended))

/** For messages. */
export const describeChange = ({ by, at }: Applied): string =>
  `the change by ${by} from ${at.slice(0, 16).replace('T', ' ')} UTC`

/** The newest version of Kubernetes that may have written the data of the cluster. */
export const newestVersion = (applied: Applied, begun: Applied = applied): string => {
  const [one, other] = [applied.cluster.kubernetesVersion, begun.cluster.kubernetesVersion]
  return compareVersions(one, other) < 0 ? other : one
}

/** The machines of all unfinished changes. */
export const begunMachines = (open: Applied | undefined): MachineSpec[] => [
  ...(open?.earlier ?? []),
  ...(open?.cluster.machines ?? []),
]

/**
 * The clusters of all unfinished changes. Machines may already use their etcd members, load
 * balancers and endpoints.
 */
export const begunClusters = (open: Applied | undefined): Cluster[] => [
  ...(open?.abandoned ?? []),
  ...(open ? [open.cluster] : []),
]

/** What machines of a cluster use of each other. */
const usesOf = (cluster: Cluster): string =>
  JSON.stringify([
    getTopology(cluster),
    cluster.balancer,
    balancers(cluster).map((balancer) => balancer.address),
    entriesOf(cluster),
  ])

/** The cluster as it runs. Users may depend on a cluster whose first build was not completed. */
export const runningFile = async (
  state: Pick<StateDir, 'cluster' | 'intended' | 'served'>,
): Promise<Cluster | undefined> =>
  ((await readApplied(state)) ?? (existsSync(state.served) ? await readIntended(state) : undefined))
    ?.cluster

/**
 * The same, followed by the clusters of unfinished changes: each machine may be as in any of them.
 * Empty if the cluster never served.
 */
export const possibleFiles = async (
  state: Pick<StateDir, 'cluster' | 'intended' | 'served'>,
): Promise<Cluster[]> => {
  const running = await runningFile(state)
  return running ? [running, ...begunClusters(await readIntended(state))] : []
}

/** The last change of the Kubernetes version, completed or not. Undefined if there was none. */
export const readVersionRecord = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
): Promise<VersionRecord | undefined> =>
  ((await readIntended(state)) ?? (await readApplied(state)))?.versionChange

/**
 * The digest that the programs of this version of Kubernetes have on the machines, or had before
 * the last upgrade.
 */
export const recordedDigest = async (
  state: Pick<StateDir, 'cluster' | 'intended'>,
  version: string,
): Promise<string | undefined> =>
  ((await readIntended(state)) ?? (await readApplied(state)))?.kubernetesDigests?.[version]

export const keepApplied = (
  { cluster }: Pick<StateDir, 'cluster'>,
  applied: Applied,
): Promise<void> => replaceFile(cluster, JSON.stringify(applied, undefined, 2))

export const keepIntended = (
  { intended }: Pick<StateDir, 'intended'>,
  change: Applied,
): Promise<void> => replaceFile(intended, JSON.stringify(change, undefined, 2))

/** Removes paths that are valid only on this computer. */
const withoutLocalPaths = (machine: MachineSpec): MachineSpec => {
  const { identityFile, knownHostsFile, ...ssh } = machine.ssh ?? {}
  return machine.ssh ? { ...machine, ssh } : machine
}

const forOthers = (cluster: Cluster): Cluster => ({
  ...cluster,
  machines: cluster.machines.map(withoutLocalPaths),
})

/** A cluster whose changes are recorded. */
export interface Recorded extends Pick<Applied, 'cluster' | 'goal'> {
  fleet: Fleet
  state: StateDir
  /** Of the programs that the change installs, if their version is not pinned. */
  kubernetesDigest?: string | undefined
}

/** Hosts that store the records shared by operators on different computers. */
export const meetingHosts = (cluster: Cluster): MachineSpec[] => {
  const found = controlPlanes(cluster)
  return found.length > 0 ? found : cluster.machines
}

/** What distinguishes one change from another. */
type Content = Pick<Applied, 'cluster' | 'goal' | 'authorities' | 'kubernetesDigests'>

const contentOf = async ({
  cluster,
  goal,
  state,
  kubernetesDigest,
}: Recorded): Promise<Content> => ({
  cluster,
  ...(goal ? { goal } : {}),
  authorities: await casDigest(state.pki, cluster.etcd),
  ...(kubernetesDigest
    ? { kubernetesDigests: { [cluster.kubernetesVersion]: kubernetesDigest } }
    : {}),
})

const isOf = (
  change: Applied | undefined,
  { cluster, goal, authorities, kubernetesDigests = {} }: Content,
): change is Applied =>
  change !== undefined &&
  Object.entries(kubernetesDigests).every(
    ([version, digest]) => change.kubernetesDigests?.[version] === digest,
  ) &&
  (change.authorities ?? authorities) === authorities &&
  isDeepStrictEqual([change.cluster, change.goal], [cluster, goal])

const digestsOf = (
  versions: readonly (string | undefined)[],
  all: Applied['kubernetesDigests'] = {},
): Pick<Applied, 'kubernetesDigests'> => {
  const kept = Object.entries(all).filter(([version]) => versions.includes(version))
  return kept.length > 0 ? { kubernetesDigests: Object.fromEntries(kept) } : {}
}

/** The change that follows the last completed one, and the one that was begun after it. */
const nextChange = (
  content: Content,
  last: Applied | undefined,
  open: Applied | undefined,
): Applied => {
  const { cluster, goal, authorities } = content
  const to = cluster.kubernetesVersion
  const known = (open ?? last)?.versionChange
  const from = versionBefore((last ?? open)?.cluster.kubernetesVersion ?? to, known, to)
  const versionChange = from === to ? known : { from, to, ended: false }
  const earlier = begunMachines(open).filter(
    (machine) => !cluster.machines.some(({ address }) => address === machine.address),
  )
  const others = begunClusters(open).filter((candidate) => usesOf(candidate) !== usesOf(cluster))

  const abandoned = [...new Map(others.map((other) => [usesOf(other), other])).values()]
  return {
    v: 1,
    generation: Math.max(last?.generation ?? 0, open?.generation ?? 0) + 1,
    at: new Date().toISOString(),
    by: `${userInfo().username}@${hostname()}`,
    certificates: '',
    ...(authorities ? { authorities } : {}),
    cluster,
    ...(goal ? { goal } : {}),
    ...digestsOf([to, versionChange?.from], {
      ...(open ?? last)?.kubernetesDigests,
      ...content.kubernetesDigests,
    }),
    ...(versionChange ? { versionChange } : {}),
    ...(open?.restore ? { restore: open.restore } : {}),
    ...(earlier.length > 0 ? { earlier } : {}),
    ...(abandoned.length > 0 ? { abandoned } : {}),
  }
}

/**
 * Writes to all hosts that store records, and returns when one has them, which is sufficient for
 * other operators. With `all`, waits for each host. Hosts that do not respond get the records with
 * the next change.
 */
const share = async (
  { cluster, fleet, state: { place } }: Recorded,
  files: readonly FileSpec[],
  { all = false }: { all?: boolean } = {},
): Promise<void> => {
  if (place === 'lab' && !cluster.backup) return

  const writing = meetingHosts(cluster).map(({ name }) => fleet.machine(name).write(files))
  if (all) await Promise.allSettled(writing)
  await Promise.any(writing).catch((error: AggregateError) => {
    throw error.errors[0] ?? error
  })
}

const fileOf = (path: string, change: Applied): FileSpec => ({
  path,
  content: JSON.stringify({
    ...change,
    cluster: forOthers(change.cluster),
    ...(change.goal ? { goal: forOthers(change.goal) } : {}),
    ...(change.earlier ? { earlier: change.earlier.map(withoutLocalPaths) } : {}),
    ...(change.abandoned ? { abandoned: change.abandoned.map(forOthers) } : {}),
  }),
  mode: 0o600,
})

/**
 * Records a change before its first step. If it fails or this computer is lost, the machines that
 * it has added are still known. Applying the same file again is not a change.
 */
export const recordIntended = async (session: Recorded): Promise<void> => {
  const { state } = session
  const [last, open, content] = await Promise.all([
    readApplied(state),
    readIntended(state),
    contentOf(session),
  ])

  // An earlier version of quorate did not record the keys from before the rotation.
  const isUnknown =
    last?.authorities === undefined && (await unfinishedRotation(state.pki)) !== undefined
  if (!open && !isUnknown && isOf(last, content)) return

  const change = isOf(open, content) ? open : nextChange(content, last, open)
  if (change !== open) await keepIntended(state, change)

  // Only this computer changes a lab, and its machines may not run yet.
  if (state.place === 'hosts') await share(session, [fileOf(intendedPath, change)])
}

/**
 * Records how far a restore has come; undefined = it has ended. Other operators notice each record,
 * because it is a change.
 */
export const recordRestoreStage = async (
  session: Recorded,
  restore: UnfinishedRestore | undefined,
): Promise<void> => {
  const { state } = session
  const [last, open] = await Promise.all([readApplied(state), readIntended(state)])
  if (!restore && !open?.restore) return

  const { restore: _, ...change } = nextChange(open ?? (await contentOf(session)), last, open)
  const now = { ...change, ...(restore ? { restore } : {}) }
  await keepIntended(state, now)
  if (state.place === 'hosts') await share(session, [fileOf(intendedPath, now)], { all: true })
}

/**
 * Records a completed change. Applying the same file again is not a change, unless certificates
 * were renewed.
 */
export const recordApplied = async (session: Recorded): Promise<void> => {
  const { state } = session
  const [last, open, leaves, content] = await Promise.all([
    readApplied(state),
    readIntended(state),
    exportLeaves(state.pki),
    contentOf(session),
  ])

  const certificates = sha256(leaves)
  const isSame = !open && last?.certificates === certificates && isOf(last, content)
  const change = isOf(open, content) ? open : nextChange(content, last, open)
  const { versionChange, restore: _, earlier: _machines, abandoned: _clusters, ...rest } = change

  const ended = {
    ...rest,
    certificates,
    ...(versionChange ? { versionChange: { ...versionChange, ended: true } } : {}),
  }

  const { kubernetesDigests, ...whole } = {
    ...(isSame ? last : ended),
    ...content,
    kubernetesDigests: (isSame ? last : change).kubernetesDigests,
  }

  // After a return from a version, another build of it can be tried.
  const { kubernetesVersion } = content.cluster
  const before =
    versionChange && isOlder(versionChange.from, kubernetesVersion) ? versionChange.from : undefined
  const applied = { ...whole, ...digestsOf([kubernetesVersion, before], kubernetesDigests) }
  await keepApplied(state, applied)

  await share(
    session,
    [{ path: sharedLeavesPath, content: leaves, mode: 0o600 }, fileOf(appliedPath, applied)],
    { all: true },
  )
}
