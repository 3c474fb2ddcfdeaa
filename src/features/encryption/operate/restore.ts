// Makes sure that the API servers can decrypt the Secrets of a restored backup.

import { existsSync } from 'node:fs'
import type { UnpackedBackup } from '../../../backup/unpack.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import {
  getBackupAppliedChange,
  getBackupUnfinishedChange,
} from '../../../operate/state/saved-cluster.js'
import { encryptsSecrets, hasUserEncryption } from '../model.js'
import { generateEncryptionKey, saveEncryption, startWithKey, withBackupKeys } from '../pki.js'
import {
  type EncryptionState,
  encryptionKeysFileName,
  parseEncryption,
  readEncryption,
  unencrypted,
} from '../render.js'
import { readMachineKeys } from './validate.js'

const readBackupKeys = ({ texts }: UnpackedBackup): EncryptionState => {
  const text = texts[encryptionKeysFileName]
  return text === undefined ? unencrypted : parseEncryption(text, encryptionKeysFileName)
}

/**
 * Rejects a restore that mixes the user's encryption configuration with quorate's. An API server
 * has only one of them, and could not read the Secrets written with the other.
 */
export const validateSavedEncryption = async (
  { target: { cluster, state } }: ChangeContext,
  contents: UnpackedBackup,
): Promise<Problem[]> => {
  const hasKeys = [readBackupKeys(contents), await readEncryption(state.pki)].some(
    (encryption) => encryption && encryption.keys.length > 0,
  )
  if (hasUserEncryption(cluster)) return hasKeys ? [problem('encryption-keys-in-use')] : []
  if (!hasKeys && !encryptsSecrets(cluster)) return []

  const isForeign = [getBackupAppliedChange(contents), getBackupUnfinishedChange(contents)].some(
    (change) => change && hasUserEncryption(change.cluster),
  )
  return isForeign ? [problem('own-encryption-in-use', { where: 'the backup' })] : []
}

/**
 * Adds the keys of a backup to those of the cluster. After the restore, its Secrets are written
 * again with the current key.
 */
export const importBackupEncryptionKeys = async (
  context: ChangeContext,
  contents: UnpackedBackup,
  pki: string,
): Promise<void> => {
  const { cluster, state } = context.target
  const localState = await readEncryption(pki)
  const backupState = readBackupKeys(contents)
  const isUsed =
    localState !== undefined ||
    backupState.keys.length > 0 ||
    [cluster, ...context.baseline.files].some(encryptsSecrets)
  if (!isUsed) return

  const machineStates = (await readMachineKeys(context)).flatMap(
    ({ encryption }) => encryption ?? [],
  )
  const newerStates = machineStates
    .filter(({ serial }) => serial > (localState?.serial ?? 0))
    .sort((a, b) => b.serial - a.serial)
  const createInitialState = (): EncryptionState =>
    backupState.keys.length > 0 || !encryptsSecrets(cluster)
      ? backupState
      : startWithKey(generateEncryptionKey())

  // A cluster that has been in service without keys stores its Secrets unencrypted.
  const current =
    localState ?? newerStates[0] ?? (existsSync(state.served) ? unencrypted : createInitialState())
  await saveEncryption(pki, [...newerStates, backupState].reduce(withBackupKeys, current))
}
