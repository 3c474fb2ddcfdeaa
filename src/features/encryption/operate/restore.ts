import { existsSync } from 'node:fs'
import type { Unpacked } from '../../../backup/unpack.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { Context } from '../../../operate/change/context.js'
import { appliedIn, begunIn } from '../../../operate/state/saved-cluster.js'
import { encryptsSecrets, hasOwnEncryption } from '../../hardening/model.js'
import { alsoReading, beginningWith, keepEncryption, makeKey } from '../pki.js'
import {
  type Encryption,
  encryptionName,
  parseEncryption,
  readEncryption,
  unencrypted,
} from '../render.js'
import { keysOnMachines } from './refusals.js'

const readBackupKeys = ({ texts }: Unpacked): Encryption => {
  const text = texts[encryptionName]
  return text === undefined ? unencrypted : parseEncryption(text, encryptionName)
}

/**
 * Rejects a restore that mixes the user's encryption configuration with quorate's. An API server
 * has only one of them, and could not read the Secrets written with the other.
 */
export const validateSavedEncryption = async (
  { target: { cluster, state } }: Context,
  contents: Unpacked,
): Promise<Problem[]> => {
  const hasKeys = [readBackupKeys(contents), await readEncryption(state.pki)].some(
    (encryption) => encryption && encryption.keys.length > 0,
  )
  if (hasOwnEncryption(cluster)) return hasKeys ? [problem('encryption-keys-in-use')] : []
  if (!hasKeys && !encryptsSecrets(cluster)) return []

  const isForeign = [appliedIn(contents), begunIn(contents)].some(
    (change) => change && hasOwnEncryption(change.cluster),
  )
  return isForeign ? [problem('own-encryption-in-use', { where: 'the backup' })] : []
}

/**
 * Adds the keys of a backup to those of the cluster. After the restore, its Secrets are written
 * again with the current key.
 */
export const takeSavedKeys = async (
  context: Context,
  contents: Unpacked,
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

  const machineStates = (await keysOnMachines(context)).flatMap(
    ({ encryption }) => encryption ?? [],
  )
  const newerStates = machineStates
    .filter(({ serial }) => serial > (localState?.serial ?? 0))
    .sort((a, b) => b.serial - a.serial)
  const createInitialState = (): Encryption =>
    backupState.keys.length > 0 || !encryptsSecrets(cluster)
      ? backupState
      : beginningWith(makeKey())

  const current =
    localState ?? newerStates[0] ?? (existsSync(state.served) ? unencrypted : createInitialState())
  await keepEncryption(pki, [...newerStates, backupState].reduce(alsoReading, current))
}
