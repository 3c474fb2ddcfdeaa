// Renders the script, settings and systemd timer for scheduled backups on the control planes.

import { isDefaultBackupFolder } from '../config/backup.js'
import { listControlPlaneUserFiles } from '../config/flag-files.js'
import type { Cluster } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile, packageVersion } from '../package.js'
import { etcdClientUrl } from './etcd.js'
import { partPath } from './part.js'

export const backupTimer = 'quorate-backup.timer'
/**
 * Settings of guest/services/backup.sh. Without a directory, it does nothing: the file always
 * exists, so that backups end when they are removed from the cluster file.
 */
export const backupConfigPath = '/etc/quorate/backup'
/** Address and credentials of the server for `s3://`, for curl. */
export const backupServerPath = '/etc/quorate/backup-server'
/** The public key of the cluster's own key for backups. */
export const backupRecipientPath = '/etc/quorate/backup-recipient'
/** Where guest/services/backup.sh records the mount point that held the last backup. */
export const backupMountPath = '/var/lib/quorate/backup-mount'

/**
 * Files that the user has put on the control planes and named in API server flags, by flag. Without
 * some of them, a restored cluster cannot read its data: for example, encryption-provider-config
 * has the keys of Secrets.
 */
export const listUserFlagFiles = ({
  extraArgs,
  hosted,
}: Pick<Cluster, 'extraArgs' | 'hosted'>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(hosted ? {} : (extraArgs?.apiServer ?? {})).filter(
      ([flag, value]) => /(file|config)$/.test(flag) && value.startsWith('/'),
    ),
  )

/**
 * The control plane files that a backup contains, by their name in the backup. Files that are not
 * secret are in the cluster record instead.
 */
export const flagFiles = (
  cluster: Pick<Cluster, 'extraArgs' | 'hosted' | 'controlPlane' | 'localFiles'>,
): Record<string, string> => {
  const secretFiles = listControlPlaneUserFiles(cluster.hosted ? {} : cluster).filter(
    ({ path }) => cluster.localFiles?.[path] === undefined,
  )
  return {
    ...listUserFlagFiles(cluster),
    ...Object.fromEntries(secretFiles.map(({ name }) => [name, partPath(name)])),
  }
}

const renderSettings = (
  cluster: Cluster,
  members: readonly { address: string }[],
  provider: string,
): string => {
  const { backup } = cluster
  if (!backup) return 'FOLDER=\n'

  const settings = {
    FOLDER: backup.folder,
    ...(isDefaultBackupFolder(backup.folder) ? { OWN_FOLDER: 'yes' } : {}),
    SERVER: backupServerPath,
    EVERY_HOURS: backup.everyHours,
    KEEP: backup.keep,
    RECIPIENTS: backup.recipients.join(','),
    CLUSTER: cluster.name,
    PLACE: provider,
    KUBERNETES: cluster.kubernetesVersion,
    QUORATE: packageVersion,
    ETCD: members.map(etcdClientUrl).join(' '),
    FLAG_FILES: Object.entries(flagFiles(cluster))
      .map((pair) => pair.join('='))
      .join(' '),
  }

  return Object.entries(settings)
    .map(([name, value]) => `${name}="${value}"\n`)
    .join('')
}

/**
 * Regular backups by a control plane. The kubelet unit starts the timer. The script decides each
 * hour whether a backup is due.
 */
export const backupFiles = (
  cluster: Cluster,
  members: readonly { address: string }[],
  { lab }: { lab: boolean },
): ManagedFile[] => [
  { path: `${libexec}/backup`, content: guestFile('services/backup.sh'), mode: 0o755 },
  {
    path: `${libexec}/backup-bucket`,
    content: guestFile('services/backup-bucket.sh'),
    mode: 0o755,
  },
  {
    path: `${libexec}/backup-directory`,
    content: guestFile('services/backup-directory.sh'),
    mode: 0o755,
  },
  {
    path: `${libexec}/backup-encrypt`,
    content: guestFile('services/backup-encrypt.pl'),
    mode: 0o755,
  },
  { path: backupConfigPath, content: renderSettings(cluster, members, lab ? 'lab' : 'hosts') },
  {
    path: '/etc/systemd/system/quorate-backup.service',
    content: `[Unit]
Description=Backs up the cluster if a backup is due

[Service]
Type=oneshot
EnvironmentFile=${backupConfigPath}
ExecStart=${libexec}/backup
# The script ends work that makes no progress. If it hangs itself, the timer could never start it again.
TimeoutStartSec=12h
Nice=10
IOSchedulingClass=idle
`,
  },
  {
    path: `/etc/systemd/system/${backupTimer}`,
    unit: backupTimer,
    content: `[Unit]
Description=Checks every hour whether a backup of the cluster is due

[Timer]
OnActiveSec=5min
OnCalendar=hourly
# Different for each machine, so that one of them makes the backup and the others find it.
RandomizedDelaySec=20min
FixedRandomDelay=yes
`,
  },
]
