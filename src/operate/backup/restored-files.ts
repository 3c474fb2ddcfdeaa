import { readFile } from 'node:fs/promises'
import { flagsDir } from '../../backup/manifest.js'
import { fallBackTo } from '../../base/trace.js'
import { listControlPlaneUserFiles } from '../../config/flag-files.js'
import { findMissingCiphers, parseEncryptionResources } from '../../features/encryption/etcd.js'
import { encryptionFlag } from '../../features/encryption/model.js'
import { type Problem, problem } from '../../model/problem.js'
import { flagFiles } from '../../render/backup.js'
import { keepSecretFile, secretCopyPath } from '../../render/user-files.js'
import type { Target } from '../access/cluster-target.js'
import type { ChangeOptions } from '../options.js'

const backupConfigName = `${encryptionFlag}.of-backup`

const readIfPresent = (path: string): Promise<string | undefined> =>
  readFile(path, 'utf8').catch(fallBackTo(undefined))

/**
 * Restores from a backup the secret files of `controlPlane.files` that are missing locally. Returns
 * a refusal if the encryption configuration that the cluster will use cannot decrypt all data in
 * the backup. In a dry run, `state` must be a draft.
 */
export const restoreSecretFiles = async (
  { cluster, state }: Target,
  backupFiles: Readonly<Record<string, string>>,
  { dryRun }: Pick<ChangeOptions, 'dryRun'> = {},
): Promise<Problem[]> => {
  const backupConfig = backupFiles[flagsDir + encryptionFlag]

  /** Returns a hint on where the user finds it. */
  const saveBackupConfig = async (): Promise<string> => {
    if (backupConfig === undefined) return 'The backup has no configuration'
    if (dryRun) return 'Without --dry-run, this message names a copy of that of the backup'

    await keepSecretFile(state.pki, backupConfigName, backupConfig)
    return `That of the backup is now in ${secretCopyPath(state.pki, backupConfigName)}`
  }

  const validateEncryption = async (
    path: string,
    localText: string | undefined,
  ): Promise<Problem[]> => {
    const missingCiphers = findMissingCiphers(
      parseEncryptionResources(backupConfig),
      parseEncryptionResources(localText),
    )
    if (missingCiphers.length === 0) return []

    return [
      problem('backup-needs-keys', {
        keys: missingCiphers.map(({ cipher, resource }) => `${cipher} for ${resource}`).join(', '),
        path,
        where: await saveBackupConfig(),
      }),
    ]
  }

  const hasEncryptionConfig =
    encryptionFlag in flagFiles(cluster) ||
    encryptionFlag in { ...cluster.controlPlane?.files?.apiServer }
  const refusals = hasEncryptionConfig
    ? []
    : await validateEncryption('the cluster file', undefined)

  for (const { flag, name, path } of listControlPlaneUserFiles(cluster)) {
    const backupText = backupFiles[flagsDir + name]
    const localText =
      (await readIfPresent(path)) ?? (await readIfPresent(secretCopyPath(state.pki, name)))

    if (localText === undefined && backupText !== undefined) {
      await keepSecretFile(state.pki, name, backupText)
    }
    if (flag === encryptionFlag && localText !== undefined) {
      refusals.push(...(await validateEncryption(path, localText)))
    }
  }

  return refusals
}
