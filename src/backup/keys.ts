// Chooses the keys that encrypt and decrypt backups with age: a passphrase, the user's keys, or by
// default a key that quorate generates in the local state directory.

import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Decrypter } from 'age-encryption'
import { createFile } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { problemError } from '../model/problem.js'
import { type AgeStart, headerLength, nonceBytes } from './age-stream.js'

/** Keys to encrypt or decrypt backups. The files have the format of the `age` tool. */
export interface BackupKeys {
  /** Public keys (`age1...`). Each of their secret keys can decrypt the backup. */
  recipients?: readonly string[]
  /** File with `AGE-SECRET-KEY-...` lines. */
  identityFile?: string
  /** File whose first line is a passphrase. */
  passphraseFile?: string
}

const readKeyFile = (path: string): Promise<string> =>
  readFile(path, 'utf8').catch((cause: unknown) => {
    throw problemError(
      'backup-key-unusable',
      { key: path, reason: describeError(cause) },
      { cause },
    )
  })

const readPassphrase = async (path: string): Promise<string> => {
  const [line = ''] = (await readKeyFile(path)).split('\n')
  if (line === '') {
    throw problemError('backup-key-unusable', { key: path, reason: 'its first line is empty' })
  }
  return line
}

const parseSecretKeys = (text: string): string[] =>
  text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line.startsWith('AGE-SECRET-KEY-'))

const getLocalKeyPath = (stateRoot: string): string => join(stateRoot, 'backup-key.txt')

/**
 * Returns the key of this computer, and creates it if there is none. If it is lost, nobody can
 * decrypt the backups.
 */
export const ensureLocalBackupKey = async (
  stateRoot: string,
): Promise<{ path: string; recipient: string }> => {
  const { generateX25519Identity, identityToRecipient } = await import('age-encryption')
  const path = getLocalKeyPath(stateRoot)
  const identity = await generateX25519Identity()
  const recipient = await identityToRecipient(identity)
  const content = `# created: ${new Date().toISOString()}\n# public key: ${recipient}\n${identity}\n`
  const wasCreated = await createFile(path, content)
  if (wasCreated) return { path, recipient }

  const [secret] = parseSecretKeys(await readKeyFile(path))
  if (secret === undefined) {
    throw problemError('backup-key-unusable', { key: path, reason: 'it holds no secret key' })
  }

  return { path, recipient: await identityToRecipient(secret) }
}

/** Each call starts a new age file for the same keys. */
export type Encrypter = () => Promise<AgeStart>

/** Takes the header of an empty age file, so that age-stream.ts can append its own payload. */
const toAgeStart = (emptyFile: Uint8Array): Omit<AgeStart, 'fileKey'> => ({
  header: emptyFile.subarray(0, headerLength(Buffer.from(emptyFile))),
  nonce: randomBytes(nonceBytes),
})

const createPassphraseEncrypter =
  (passphrase: string): Encrypter =>
  async () => {
    const age = await import('age-encryption')
    const writer = new age.Encrypter()
    // Only used to read the generated file key back from the header.
    const reader = new age.Decrypter()
    writer.setPassphrase(passphrase)
    reader.addPassphrase(passphrase)

    const start = toAgeStart(await writer.encrypt(''))
    return { ...start, fileKey: await reader.decryptHeader(start.header) }
  }

const startFileForRecipients = async (recipients: readonly string[]): Promise<AgeStart> => {
  const writer = new (await import('age-encryption')).Encrypter()
  for (const recipient of recipients) {
    try {
      writer.addRecipient(recipient)
    } catch (cause) {
      throw problemError(
        'backup-key-unusable',
        { key: recipient, reason: describeError(cause) },
        { cause },
      )
    }
  }

  // This recipient adds nothing to the header. It only captures the file key.
  let fileKey: Uint8Array | undefined
  writer.addRecipient({
    wrapFileKey: (key) => {
      fileKey = key.slice()
      return []
    },
  })

  const start = toAgeStart(await writer.encrypt(''))
  if (!fileKey) throw new Error('age-encryption did not pass the key of the file')

  return { ...start, fileKey }
}

/**
 * Uses the passphrase, the recipients, or by default the local key. `keyFile` is set if only the
 * key of this computer can decrypt the backup. Throws backup-key-unusable.
 */
export const createEncrypter = async (
  keys: BackupKeys,
  stateRoot: string,
): Promise<{ encrypter: Encrypter; keyFile?: string }> => {
  if (keys.passphraseFile) {
    return { encrypter: createPassphraseEncrypter(await readPassphrase(keys.passphraseFile)) }
  }

  const localKey = keys.recipients?.length ? undefined : await ensureLocalBackupKey(stateRoot)
  const encrypter = (): Promise<AgeStart> =>
    startFileForRecipients(localKey ? [localKey.recipient] : (keys.recipients ?? []))

  // A test call, so that an unusable key is reported before any data is read.
  await encrypter()
  return { encrypter, ...(localKey ? { keyFile: localKey.path } : {}) }
}

/**
 * Uses the given key or passphrase, or by default the key of this computer. Throws
 * backup-key-unusable.
 */
export const createDecrypter = async (keys: BackupKeys, stateRoot: string): Promise<Decrypter> => {
  const { Decrypter } = await import('age-encryption')
  const decrypter = new Decrypter()
  if (keys.passphraseFile) decrypter.addPassphrase(await readPassphrase(keys.passphraseFile))
  if (keys.passphraseFile && !keys.identityFile) return decrypter

  const path = keys.identityFile ?? getLocalKeyPath(stateRoot)
  const secrets = parseSecretKeys(await readKeyFile(path))
  if (secrets.length === 0) {
    throw problemError('backup-key-unusable', { key: path, reason: 'it holds no secret key' })
  }

  for (const secret of secrets) decrypter.addIdentity(secret)
  return decrypter
}
