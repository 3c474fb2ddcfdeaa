import { readFile } from 'node:fs/promises'
import { flagsDir } from '../../backup/manifest.js'
import { fallBackTo } from '../../base/trace.js'
import { encryptionFlag, listControlPlaneUserFiles } from '../../config/flag-files.js'
import { findMissingCiphers, parseEncryptionResources } from '../../features/encryption/etcd.js'
import { type Problem, problem } from '../../model/problem.js'
import { flagFiles } from '../../render/backup.js'
import { keepSecretFile, secretCopyPath } from '../../render/user-files.js'
import type { Target } from '../access/cluster-target.js'

const backupConfigName = `${encryptionFlag}.of-backup`

const readIfPresent = (path: string): Promise<string | undefined> =>
  readFile(path, 'utf8').catch(fallBackTo(undefined))

/**
 * Restores from a backup the secret files of `controlPlane.files` that are missing locally. Returns
 * a refusal if the encryption configuration that the cluster will use cannot decrypt all data in
 * the backup.
 */
export const restoreSecretFiles = async (
  { cluster, state }: Target,
  backupFiles: Readonly<Record<string, string>>,
): Promise<Problem[]> => {
  const backupConfig = backupFiles[flagsDir + encryptionFlag]

  const validateEncryption = async (
    path: string,
    localText: string | undefined,
  ): Promise<Problem[]> => {
    const missingCiphers = findMissingCiphers(
      parseEncryptionResources(backupConfig),
      parseEncryptionResources(localText),
    )
    if (missingCiphers.length === 0) return []

    if (backupConfig !== undefined) await keepSecretFile(state.pki, backupConfigName, backupConfig)
    const backupConfigHint =
      backupConfig === undefined
        ? 'The backup has no configuration'
        : `That of the backup is now in ${secretCopyPath(state.pki, backupConfigName)}`

    return [
      problem('backup-needs-keys', {
        keys: missingCiphers.map(({ cipher, resource }) => `${cipher} for ${resource}`).join(', '),
        path,
        where: backupConfigHint,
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
