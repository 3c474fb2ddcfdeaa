// The backup format: the manifest, the names of the files inside the archive, and the names of
// backups and of their verification markers.

/** Content of `backup.json`, the first file in a backup. See docs/reference/backup-format.md. */
export interface Manifest {
  /** Version of the format. Higher versions are rejected. */
  v: 1
  cluster: string
  /**
   * SHA-256 of the cluster's CA certificate. Identifies the cluster, because another cluster can
   * have the same name.
   */
  authority: string
  /** Time of the snapshot, ISO 8601. */
  at: string
  /** `lab` = machines created on this computer. `hosts` = existing hosts. */
  place: 'lab' | 'hosts'
  /**
   * Set for a cluster that quorate monitors but does not manage. Such a backup contains the files
   * of its machines instead of a cluster file.
   */
  observed?: true
  versions: { quorate: string; kubernetes: string; etcd: string }
  etcd: {
    /** The snapshot contains all changes up to this revision, and possibly later ones. */
    revision: number
    /**
     * The hash that etcd reports for this revision. It covers the history since `compactRevision`.
     * Empty and 0 for a large store.
     */
    hash: string
    compactRevision: number
    /** Number of Kubernetes objects at this revision. */
    objects: number
    /** Machine of the member that sent the snapshot. */
    machine: string
  }
  files: Record<string, { bytes: number; sha256: string }>
}

export const manifestName = 'backup.json'
export const snapshotName = 'etcd.db'
/** The last applied configuration, including the cluster file. */
export const appliedName = 'applied.json'
/**
 * The record of the most recently started change. If its number is higher than that in
 * applied.json, the change did not complete.
 */
export const intendedName = 'intended.json'
export const clusterFileName = 'cluster.yaml'
export const leafCertificatesName = 'certificates.json'
export const casDir = 'authorities/'
/** Control plane files, stored by the API server flag that refers to them. */
export const flagsDir = 'flags/'

/** In the backup of an observed cluster: a tar archive of each machine. */
export const machinesDir = 'machines/'

export const backupExtension = '.tar.gz.age'
/** `20261217T101502Z` */
const formatTimestamp = (at: string): string => `${at.slice(0, 19).replace(/[-:]/g, '')}Z`

/**
 * For example `prod-20261217T101502Z-1a2b3c4d.tar.gz.age`. The name includes a prefix of the CA
 * fingerprint, because clusters with the same name can share a directory. A cluster's backups sort
 * by time.
 */
export const backupName = ({
  cluster,
  at,
  authority,
}: Pick<Manifest, 'cluster' | 'at' | 'authority'>): string =>
  `${cluster}-${formatTimestamp(at)}-${authority.slice(0, 8)}${backupExtension}`

/** Returns the cluster and time in the name of a backup, or undefined for other files. */
export const parseBackupName = (name: string): { cluster: string; at: string } | undefined => {
  const [, cluster, ...parts] =
    /^([a-z0-9-]+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-[0-9a-f]{8}\.tar\.gz\.age$/.exec(name) ??
    []
  const [year, month, day, hour, minute, second] = parts

  return cluster === undefined
    ? undefined
    : { cluster, at: `${year}-${month}-${day}T${hour}:${minute}:${second}.000Z` }
}

/**
 * Name of the marker file beside a backup that tells other computers and the control planes when
 * the backup was last verified by a test restore. The time is in the name, so listing the directory
 * is enough to read it.
 */
export const verificationMarkerName = (backup: string, at: string): string =>
  `${backup}.proven-${formatTimestamp(at)}`

/** Returns the backup and time in the name of a marker file, or undefined for other files. */
export const parseVerificationMarkerName = (
  name: string,
): { backup: string; at: string } | undefined => {
  const [, backup, day, time] = /^(.+\.age)\.proven-(\d{8})T(\d{6})Z$/.exec(name) ?? []
  if (backup === undefined || !day || !time) return undefined

  return {
    backup,
    at: `${day.replace(/(....)(..)/, '$1-$2-')}T${time.replace(/(..)(..)/, '$1:$2:')}.000Z`,
  }
}
