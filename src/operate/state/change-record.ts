import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import {
  getUnrecordedVersions,
  listAllVersions,
  withHeldVersions,
} from '../../config/component-versions.js'
import { getEtcdMinor } from '../../config/etcd-versions.js'
import { clusterRecord, machineRecord, parseRecord, record } from '../../config/record.js'
import { isPinned } from '../../config/versions.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { HeldVersions } from '../../model/settings/component-versions.js'
import { migrateRecord } from './migrations/records.js'
import type { VersionRecord } from './version-record.js'

/** A restore that has stopped machines and has not finished. */
export interface UnfinishedRestore {
  /** The backup, as the user named it. */
  backup: string
  /**
   * `stop`: some machines may still have the previous data, so only a restore can continue.
   * `begin`: every machine has the data of the backup, and the new cluster is being started.
   * `follow`: it serves, but nodes may still use the previous data.
   */
  stage: 'stop' | 'begin' | 'follow'
}

/**
 * The record of a change to a cluster. There are two: the last completed change (`cluster.json`),
 * and the last one that was started (`intended.json`). They are stored on this computer, and on the
 * hosts for other operators.
 */
export interface ChangeRecord {
  v: 1
  /** Counts the changes. An operator with a lower generation has an outdated file. */
  generation: number
  at: string
  /** user@host */
  by: string
  /** Digest of the certificates of all machines. */
  certificates: string
  /** Digest of the CAs and shared keys. Absent in records of earlier versions, which match any. */
  authorities?: string
  cluster: Cluster
  /** The spec in the cluster file, if `cluster` is only an intermediate state on the way to it. */
  goal?: Cluster
  /**
   * Digests of the Kubernetes binaries, for the current and the previous version. Versions that the
   * quorate release pins itself are not listed.
   */
  kubernetesDigests?: Record<string, string>
  /** By URL, the digests of the downloaded releases for which quorate pins none. */
  downloadDigests?: Record<string, string>
  /** Absent if the version never changed. */
  versionChange?: VersionRecord
  /** Only in an unfinished change. */
  restore?: UnfinishedRestore
  /**
   * Machines of earlier unfinished changes that this one does not have. Only in an unfinished
   * change.
   */
  earlier?: MachineSpec[]
  /**
   * Specs of earlier unfinished changes with a different etcd topology, load balancers or
   * endpoints. Only in an unfinished change.
   */
  abandoned?: Cluster[]
}

const schema = record<ChangeRecord>({
  v: z.literal(1),
  generation: z.number(),
  at: z.string(),
  by: z.string(),
  certificates: z.string(),
  authorities: z.string().optional(),
  cluster: clusterRecord,
  goal: clusterRecord.optional(),
  kubernetesDigests: z.record(z.string(), z.string()).optional(),
  downloadDigests: z.record(z.string(), z.string()).optional(),
  versionChange: record<VersionRecord>({
    from: z.string(),
    to: z.string(),
    ended: z.boolean(),
  }).optional(),
  restore: record<UnfinishedRestore>({
    backup: z.string(),
    stage: z.enum(['stop', 'begin', 'follow']),
  }).optional(),
  earlier: z.array(machineRecord).optional(),
  abandoned: z.array(clusterRecord).optional(),
})

const mapClusters = (change: ChangeRecord, map: (cluster: Cluster) => Cluster): ChangeRecord => ({
  ...change,
  cluster: map(change.cluster),
  ...(change.goal ? { goal: map(change.goal) } : {}),
})

/** The versions of a cluster whose record lists none. */
const inferVersions = (
  { kubernetesDigests = {} }: ChangeRecord,
  cluster: Cluster,
): HeldVersions => {
  const unpinnedKubernetes = Object.keys(kubernetesDigests).filter(isPinned)
  return {
    ...getUnrecordedVersions(getEtcdMinor(cluster)),
    ...(unpinnedKubernetes.length > 0 ? { unpinnedKubernetes } : {}),
  }
}

/**
 * Parses a change record from this computer, a host or a backup. See `parseRecord` for the errors.
 */
export const parseChange = (text: string, file: string, machine?: string): ChangeRecord => {
  const change = parseRecord(schema, text, file, machine, migrateRecord)
  return mapClusters(change, (cluster) =>
    withHeldVersions(cluster, cluster.heldVersions ?? inferVersions(change, cluster)),
  )
}

/**
 * The text that stores a change record. It lists all versions, because the next release pins others.
 * Those of earlier releases stay implicit, so that these can still read it.
 */
export const formatChange = (change: ChangeRecord, indent?: number): string => {
  const stored = mapClusters(change, (cluster) => {
    const { heldVersions: _, ...spec } = cluster
    const heldVersions = listAllVersions(cluster)
    const isImplicit = isDeepStrictEqual(heldVersions, inferVersions(change, cluster))

    return isImplicit ? spec : { ...spec, heldVersions }
  })

  return JSON.stringify(stored, undefined, indent)
}
