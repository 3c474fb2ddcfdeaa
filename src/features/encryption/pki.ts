import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { ManagedFile } from '../../model/managed-file.js'
import { replaceFile } from '../../pki/store.js'
import { encryptsSecrets } from '../hardening/model.js'
import {
  type Encryption,
  type EncryptionKey,
  encryptionName,
  plain,
  readEncryption,
  sharedKeysPath,
  sharedText,
  unencrypted,
} from './render.js'

/**
 * Changes of the keys for Secrets. Switching encryption on, replacing the key and switching it off
 * are the same three phases:
 *
 *   read     all API servers get the next key, and do not write with it
 *   write    they write with it; then all Secrets are written again
 *   forget   they lose the previous key
 *
 * An API server always can read what the servers of the phases before and after its own write. So a
 * phase can be interrupted, or rolled back on one machine. `writing` and `forgetting` require that
 * all API servers have started with the current state; the other changes are always safe.
 */

export const makeKey = (): EncryptionKey => ({
  name: `quorate-${randomBytes(6).toString('hex')}`,
  secret: randomBytes(32).toString('base64'),
})

const unique = (keys: readonly EncryptionKey[]): EncryptionKey[] => [
  ...new Map(keys.map((key) => [key.name, key])).values(),
]

/** All keys that this computer knows. */
export const knownKeys = ({ keys, retired = [] }: Encryption): EncryptionKey[] => [
  ...keys,
  ...retired,
]

const changed = (
  from: Encryption,
  forms: readonly string[],
  next?: string,
  added: readonly EncryptionKey[] = [],
): Encryption => {
  const all = unique([...knownKeys(from), ...added])
  return {
    serial: from.serial + 1,
    forms: [...new Set(forms)],
    ...(next === undefined ? {} : { next }),
    keys: all.filter(({ name }) => forms.includes(name)),
    retired: all.filter(({ name }) => !forms.includes(name)),
    ...(from.rotates ? { rotates: true } : {}),
  }
}

/** For a cluster without data. */
export const beginningWith = (key: EncryptionKey, from = unencrypted): Encryption =>
  changed(from, [key.name], undefined, [key])

export const reading = (from: Encryption, key: EncryptionKey): Encryption =>
  changed(from, [...from.forms, key.name], key.name, [key])

export const writing = (from: Encryption, form: string): Encryption =>
  changed(from, [form, ...from.forms])

/** After all Secrets were written again. */
export const forgetting = (from: Encryption): Encryption => changed(from, from.forms.slice(0, 1))

/**
 * Also reads the data of a backup. The result is valid for the running cluster too, in case the
 * restore ends before it stops.
 */
export const alsoReading = (from: Encryption, other: Encryption): Encryption => {
  const serial = Math.max(from.serial, other.serial)
  // `next` promises that no Secret has this key.
  const next = other.forms.some((form) => form === from.next && form !== other.next)
    ? undefined
    : from.next
  const isKnown =
    serial === from.serial &&
    next === from.next &&
    other.forms.every((form) => from.forms.includes(form))

  return isKnown
    ? from
    : changed({ ...from, serial }, [...from.forms, ...other.forms], next, other.keys)
}

export const writesPlain = ({ forms }: Encryption): boolean => forms[0] === plain

/** Whether all Secrets have the same form. */
export const isSettled = ({ forms }: Encryption): boolean => forms.length === 1

export const keepEncryption = (dir: string, encryption: Encryption): Promise<void> =>
  replaceFile(join(dir, encryptionName), JSON.stringify(encryption))

/** Takes the state of a control plane. No key of this computer is lost. */
export const adoptEncryption = async (dir: string, theirs: Encryption): Promise<void> => {
  const retired = knownKeys((await readEncryption(dir)) ?? unencrypted).filter(
    ({ name }) => !theirs.forms.includes(name),
  )
  await keepEncryption(dir, { ...theirs, retired })
}

/** The copy of a control plane. No program there reads it but that for backups. */
export const sharedKeyFiles = async (
  dir: string,
  cluster: Cluster,
  { roles }: MachineSpec,
): Promise<ManagedFile[]> => {
  const content =
    encryptsSecrets(cluster) && roles.includes('control-plane')
      ? sharedText(await readEncryption(dir))
      : undefined

  return content ? [{ path: sharedKeysPath, content, mode: 0o600, isSecret: true }] : []
}
