import type { BackupSettings, Cluster } from '../model/cluster.js'
import { defaults } from './defaults.js'

/** Whether backups go to the directory that quorate creates on the disk of each control plane. */
export const isDefaultBackupFolder = (folder: string): boolean => folder === defaults.backupFolder

/** The settings of scheduled backups, if these go to a bucket. */
export const findBucketSettings = (backup: Cluster['backup']): BackupSettings | undefined => {
  if (!backup) return undefined
  return backup.folder.startsWith('s3://') ? backup : undefined
}

/** Completes `spec.backup`. */
export const withBackupDefaults = ({
  folder = defaults.backupFolder,
  everyHours = defaults.backupHours,
  keep = isDefaultBackupFolder(folder) ? defaults.backupsKeptInDefaultFolder : defaults.backupsKept,
  recipients = [],
  credentialsFile,
}: { [K in keyof BackupSettings]?: BackupSettings[K] | undefined }): BackupSettings => ({
  folder,
  everyHours,
  keep,
  recipients: [...recipients],
  ...(credentialsFile === undefined ? {} : { credentialsFile }),
})
