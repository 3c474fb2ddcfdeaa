import { fallBackTo } from '../base/trace.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { backupConfigPath } from '../render/backup.js'
import type { BackupFacts } from './live.js'

/** Reads the state of the scheduled backups from one control plane. */
export const observeBackups = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal },
): Promise<BackupFacts> => {
  const result = await machine
    .sh(guestScript('observe/last-backup.sh', { config: backupConfigPath }), {
      timeoutMs: deadlineMs,
      ...(signal ? { signal } : {}),
    })
    .catch(fallBackTo(undefined))

  const readField = (key: string): string | undefined =>
    new RegExp(`^${key} (.*)$`, 'm').exec(result?.stdout ?? '')?.[1]

  const since = readField('since')
  const newest = readField('newest')
  const testRestore = readField('proven')
  const outcome = readField('outcome')

  return {
    machine: machine.name,
    ...(since ? { sinceMs: Number(since) * 1000 } : {}),
    ...(newest ? { newestMs: Number(newest) * 1000 } : {}),
    ...(testRestore ? { testRestoreMs: Number(testRestore) * 1000 } : {}),
    ...(outcome ? { outcome } : {}),
  }
}
