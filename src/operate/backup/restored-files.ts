import { readFile } from 'node:fs/promises'
import { flagsDir } from '../../backup/manifest.js'
import { fallBackTo } from '../../base/trace.js'
import { encryptionFlag, userFilesOf } from '../../config/flag-files.js'
import { gapsBetween, parseEncryption } from '../../features/encryption/etcd.js'
import { type Problem, problem } from '../../model/problem.js'
import { flagFiles } from '../../render/backup.js'
import { copyPath, keepSecretFile } from '../../render/user-files.js'
import type { Target } from '../access/place.js'

const savedName = `${encryptionFlag}.of-backup`

/**
 * Takes the secret files of `controlPlane.files` that this computer lacks from a backup. Returns a
 * refusal if the encryption configuration that the cluster will use cannot read all data of the
 * backup.
 */
export const takeSecretFiles = async (
  { cluster, state }: Target,
  texts: Readonly<Record<string, string>>,
): Promise<Problem[]> => {
  const savedKeys = texts[flagsDir + encryptionFlag]

  const refusalsFor = async (path: string, present: string | undefined): Promise<Problem[]> => {
    const gaps = gapsBetween(parseEncryption(savedKeys), parseEncryption(present))
    if (gaps.length === 0) return []

    if (savedKeys !== undefined) await keepSecretFile(state.pki, savedName, savedKeys)
    const where =
      savedKeys === undefined
        ? 'The backup has no configuration'
        : `That of the backup is now in ${copyPath(state.pki, savedName)}`

    return [
      problem('backup-needs-keys', {
        keys: gaps.map(({ cipher, resource }) => `${cipher} for ${resource}`).join(', '),
        path,
        where,
      }),
    ]
  }

  const isNamed =
    encryptionFlag in flagFiles(cluster) ||
    encryptionFlag in { ...cluster.controlPlane?.files?.apiServer }
  const refusals = isNamed ? [] : await refusalsFor('the cluster file', undefined)

  for (const { flag, name, path } of userFilesOf(cluster)) {
    const saved = texts[flagsDir + name]
    const read = (one: string): Promise<string | undefined> =>
      readFile(one, 'utf8').catch(fallBackTo(undefined))

    const present = (await read(path)) ?? (await read(copyPath(state.pki, name)))
    if (present === undefined && saved !== undefined) await keepSecretFile(state.pki, name, saved)
    if (flag === encryptionFlag && present !== undefined) {
      refusals.push(...(await refusalsFor(path, present)))
    }
  }

  return refusals
}
