import { z } from 'zod'
import { clusterRecord, machineRecord, parseRecord, record } from '../../config/record.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { migrateRecord } from './migrations/records.js'
import type { VersionRecord } from './version-record.js'

/** A restore that has stopped machines and has not ended. */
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
 * A change of a cluster: the last completed one (`cluster.json`), and one that was begun
 * (`intended.json`). Stored on this computer, and on the hosts for other operators.
 */
export interface Applied {
  v: 1
  /** Number of changes. An operator with a lower number has an older file. */
  generation: number
  at: string
  /** user@host */
  by: string
  /** Digest of the certificates of all machines. */
  certificates: string
  /** Digest of the CAs and shared keys. Absent in records of earlier versions, which match any. */
  authorities?: string
  cluster: Cluster
  /** The cluster in the file, if this is not the last part of its change. */
  goal?: Cluster
  /**
   * By version of Kubernetes, the digest of its programs. Only for versions that are not pinned:
   * the present one and the one before.
   */
  kubernetesDigests?: Record<string, string>
  /** Absent if the version never changed. */
  versionChange?: VersionRecord
  /** Only of a change that was begun. */
  restore?: UnfinishedRestore
  /**
   * Machines of earlier unfinished changes that this one does not have. Only of a change that was
   * begun.
   */
  earlier?: MachineSpec[]
  /**
   * Clusters of earlier unfinished changes with another place of etcd, other load balancers or
   * endpoints. Only of a change that was begun.
   */
  abandoned?: Cluster[]
}

const schema = record<Applied>({
  v: z.literal(1),
  generation: z.number(),
  at: z.string(),
  by: z.string(),
  certificates: z.string(),
  authorities: z.string().optional(),
  cluster: clusterRecord,
  goal: clusterRecord.optional(),
  kubernetesDigests: z.record(z.string(), z.string()).optional(),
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

/**
 * All records of changes are read here: those on this computer, on hosts and in backups. See
 * `parseRecord`.
 */
export const parseChange = (text: string, file: string, machine?: string): Applied =>
  parseRecord(schema, text, file, machine, migrateRecord)
