// State changes of the Secret encryption keys. A "form" is how a Secret is stored: a key name, or
// `identity` for unencrypted. Enabling encryption, rotating the key and disabling encryption all go
// through the same three phases:
//
// - read: all API servers get the next key, and do not write with it
// - write: they write with it; then all Secrets are written again
// - forget: they lose the previous key
//
// An API server can always read what servers in the previous and the next phase write. So a phase
// can be interrupted, or rolled back on one machine. `withWriteForm` and `withoutOldKeys` require
// that all API servers have started with the current state; the other changes are always safe.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { ManagedFile } from '../../model/managed-file.js'
import { replaceFile } from '../../pki/store.js'
import { encryptsSecrets } from './model.js'
import {
  type EncryptionKey,
  type EncryptionState,
  encryptionKeysFileName,
  identityProvider,
  readEncryption,
  serializeSharedKeys,
  sharedKeysPath,
  unencrypted,
} from './render.js'

export const generateEncryptionKey = (): EncryptionKey => ({
  name: `quorate-${randomBytes(6).toString('hex')}`,
  secret: randomBytes(32).toString('base64'),
})

const uniqueByName = (keys: readonly EncryptionKey[]): EncryptionKey[] => [
  ...new Map(keys.map((key) => [key.name, key])).values(),
]

/** All keys that this computer knows. */
export const listKnownKeys = ({ keys, retired = [] }: EncryptionState): EncryptionKey[] => [
  ...keys,
  ...retired,
]

const buildNextState = (
  from: EncryptionState,
  forms: readonly string[],
  next?: string,
  addedKeys: readonly EncryptionKey[] = [],
): EncryptionState => {
  const allKeys = uniqueByName([...listKnownKeys(from), ...addedKeys])
  return {
    serial: from.serial + 1,
    forms: [...new Set(forms)],
    ...(next === undefined ? {} : { next }),
    keys: allKeys.filter(({ name }) => forms.includes(name)),
    retired: allKeys.filter(({ name }) => !forms.includes(name)),
    ...(from.rotates ? { rotates: true } : {}),
  }
}

/** Writes with the key from the start. Only for a cluster without data. */
export const startWithKey = (key: EncryptionKey, from = unencrypted): EncryptionState =>
  buildNextState(from, [key.name], undefined, [key])

/** The read phase: adds a key that the API servers do not write with yet. */
export const withReadKey = (from: EncryptionState, key: EncryptionKey): EncryptionState =>
  buildNextState(from, [...from.forms, key.name], key.name, [key])

/** The write phase: the API servers write with `form`, which is a key name or `identity`. */
export const withWriteForm = (from: EncryptionState, form: string): EncryptionState =>
  buildNextState(from, [form, ...from.forms])

/** The forget phase. Only safe after all Secrets were rewritten. */
export const withoutOldKeys = (from: EncryptionState): EncryptionState =>
  buildNextState(from, from.forms.slice(0, 1))

/**
 * Adds the keys that are needed to read a backup. The result is valid for the running cluster too,
 * in case the restore is interrupted before the cluster stops.
 */
export const withBackupKeys = (from: EncryptionState, other: EncryptionState): EncryptionState => {
  const serial = Math.max(from.serial, other.serial)

  // `next` promises that no Secret uses that key yet, so clear it if the backup's Secrets may.
  const isNextInUse = other.forms.some((form) => form === from.next && form !== other.next)
  const next = isNextInUse ? undefined : from.next
  const isKnown =
    serial === from.serial &&
    next === from.next &&
    other.forms.every((form) => from.forms.includes(form))

  return isKnown
    ? from
    : buildNextState({ ...from, serial }, [...from.forms, ...other.forms], next, other.keys)
}

export const writesPlain = ({ forms }: EncryptionState): boolean => forms[0] === identityProvider

/** Whether all Secrets have the same form. */
export const isSettled = ({ forms }: EncryptionState): boolean => forms.length === 1

export const saveEncryption = (dir: string, encryption: EncryptionState): Promise<void> =>
  replaceFile(join(dir, encryptionKeysFileName), JSON.stringify(encryption))

/** Adopts the key state of a control plane machine. Other local keys are kept as retired. */
export const adoptEncryption = async (dir: string, remoteState: EncryptionState): Promise<void> => {
  const retired = listKnownKeys((await readEncryption(dir)) ?? unencrypted).filter(
    ({ name }) => !remoteState.forms.includes(name),
  )
  await saveEncryption(dir, { ...remoteState, retired })
}

/** The copy of the keys for a control plane machine. On the machine, only backups read it. */
export const sharedKeyFiles = async (
  dir: string,
  cluster: Cluster,
  { roles }: MachineSpec,
): Promise<ManagedFile[]> => {
  const content =
    encryptsSecrets(cluster) && roles.includes('control-plane')
      ? serializeSharedKeys(await readEncryption(dir))
      : undefined

  return content ? [{ path: sharedKeysPath, content, mode: 0o600, isSecret: true }] : []
}
