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

const savedIn = ({ texts }: Unpacked): Encryption => {
  const text = texts[encryptionName]
  return text === undefined ? unencrypted : parseEncryption(text, encryptionName)
}

/**
 * An API server has either the user's configuration or quorate's, so it could not read the Secrets
 * of the other.
 */
export const validateSavedEncryption = async (
  { target: { cluster, state } }: Context,
  contents: Unpacked,
): Promise<Problem[]> => {
  const hasKeys = [savedIn(contents), await readEncryption(state.pki)].some(
    (one) => one && one.keys.length > 0,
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
  const [own, saved] = [await readEncryption(pki), savedIn(contents)]
  const isUsed =
    own !== undefined ||
    saved.keys.length > 0 ||
    [cluster, ...context.baseline.files].some(encryptsSecrets)
  if (!isUsed) return

  const found = (await keysOnMachines(context)).flatMap(({ encryption }) => encryption ?? [])
  const newer = found
    .filter(({ serial }) => serial > (own?.serial ?? 0))
    .sort((a, b) => b.serial - a.serial)
  const onEmptyMachines = (): Encryption =>
    saved.keys.length > 0 || !encryptsSecrets(cluster) ? saved : beginningWith(makeKey())

  const current = own ?? newer[0] ?? (existsSync(state.served) ? unencrypted : onEmptyMachines())
  await keepEncryption(pki, [...newer, saved].reduce(alsoReading, current))
}
