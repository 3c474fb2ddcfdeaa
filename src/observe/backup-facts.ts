import { fallBackTo } from '../base/trace.js'
import { isDefaultBackupFolder } from '../config/backup.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { BackupSettings } from '../model/cluster.js'
import { guestFile } from '../package.js'
import { backupConfigPath, backupMountPath } from '../render/backup.js'
import type { BackupFacts } from './live.js'

/** Long enough for an automount, or a busy file server. */
const shareTimeoutSeconds = 8

const findField = (output: string, key: string): string | undefined =>
  new RegExp(`^${key} (.*)$`, 'm').exec(output)?.[1]

const parseDirectoryFacts = (folder: string, output: string): Partial<BackupFacts> => {
  const lines = output.split('\n')
  const reason = findField(output, 'fault')
  const repair = findField(output, 'repair')
  const vanishedBackup = findField(output, 'vanished')

  if (reason && lines.includes('absent')) return { directoryFault: { reason, isAbsent: true } }

  if (reason) {
    const isUndeclared = lines.includes('undeclared')
    return { directoryFault: { reason, isUndeclared, ...(repair ? { repair } : {}) } }
  }
  if (!lines.includes('end')) {
    return {
      directoryFault: { reason: `${folder} has not responded for ${shareTimeoutSeconds} s` },
    }
  }

  return vanishedBackup ? { vanishedBackup } : {}
}

/** Undefined if the machine does not respond. */
const observeDirectory = async (
  machine: Pick<Machine, 'sh'>,
  folder: string,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal },
): Promise<Partial<BackupFacts> | undefined> => {
  const script = guestScript('observe/backup-directory.sh', {
    config: backupConfigPath,
    folder,
    record: backupMountPath,
    tester: guestFile('services/backup-directory.sh'),
    seconds: shareTimeoutSeconds,
  })

  const timeoutMs = deadlineMs + shareTimeoutSeconds * 1000
  const result = await machine
    .sh(script, { timeoutMs, ...(signal ? { signal } : {}) })
    .catch(fallBackTo(undefined))

  return result && parseDirectoryFacts(folder, result.stdout)
}

/** Reads the state of the scheduled backups from one control plane. */
export const observeBackups = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  schedule: Pick<BackupSettings, 'folder'> | false | undefined,
  call: { deadlineMs: number; signal?: AbortSignal },
): Promise<BackupFacts> => {
  const { deadlineMs, signal } = call
  const folder = schedule ? schedule.folder : ''

  // The default directory is no share, and the next backup creates it. So it needs no test.
  const ownFolder = isDefaultBackupFolder(folder) ? folder : ''
  const isOwnersDirectory = folder.startsWith('/') && !ownFolder

  const parameters = { config: backupConfigPath, own_folder: ownFolder }
  const result = await machine
    .sh(guestScript('observe/last-backup.sh', parameters), {
      timeoutMs: deadlineMs,
      ...(signal ? { signal } : {}),
    })
    .catch(fallBackTo(undefined))

  const readField = (key: string): string | undefined => findField(result?.stdout ?? '', key)

  const since = readField('since')
  const newest = readField('newest')
  const testRestore = readField('proven')
  const outcome = readField('outcome')
  const vanishedBackup = readField('vanished')

  // A second call, so that a machine that is off fails within the short timeout.
  const directoryFacts =
    since && isOwnersDirectory ? await observeDirectory(machine, folder, call) : {}
  if (!directoryFacts) return { machine: machine.name }

  return {
    machine: machine.name,
    ...(vanishedBackup ? { vanishedBackup } : {}),
    ...directoryFacts,
    ...(since ? { sinceMs: Number(since) * 1000 } : {}),
    ...(newest ? { newestMs: Number(newest) * 1000 } : {}),
    ...(testRestore ? { testRestoreMs: Number(testRestore) * 1000 } : {}),
    ...(outcome ? { outcome } : {}),
  }
}
