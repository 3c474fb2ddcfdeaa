// Chooses the keys that encrypt and decrypt backups with age: a passphrase, the user's keys, the
// keys of the cluster, and a key that quorate generates in the local state directory.

import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Decrypter } from 'age-encryption'
import { createFile } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { inputLimits } from '../base/input-limits.js'
import { readTextFile } from '../base/text.js'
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
  readTextFile(path, inputLimits.credentialBytes).catch((cause: unknown) => {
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

  const [secret = ''] = await requireSecretKeys(path)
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

/** age does not mix such keys with others, which would make their protection useless. */
const isPostQuantum = (recipient: string): boolean => /^age1(tag)?pq1/.test(recipient)

/**
 * Encrypts for the user's recipients, or by default the local key, and for `clusterRecipients`. A
 * passphrase replaces them all, because age allows no key beside it. `keyFile` is the local key, if
 * it is used. Throws backup-key-unusable.
 */
export const createEncrypter = async (
  keys: BackupKeys,
  stateRoot: string,
  clusterRecipients: readonly string[] = [],
): Promise<{ encrypter: Encrypter; keyFile?: string }> => {
  if (keys.passphraseFile) {
    return { encrypter: createPassphraseEncrypter(await readPassphrase(keys.passphraseFile)) }
  }

  const localKey = keys.recipients?.length ? undefined : await ensureLocalBackupKey(stateRoot)
  const chosen = localKey ? [localKey.recipient] : (keys.recipients ?? [])
  const added = chosen.every(isPostQuantum)
    ? clusterRecipients.filter(isPostQuantum)
    : clusterRecipients
  const encrypter = (): Promise<AgeStart> =>
    startFileForRecipients([...new Set([...chosen, ...added])])

  // A test call, so that an unusable key is reported before any data is read.
  await encrypter()
  return { encrypter, ...(localKey ? { keyFile: localKey.path } : {}) }
}

/** The key files of this computer: its own, and those of the clusters that it has operated. */
const listLocalKeyFiles = async (stateRoot: string): Promise<string[]> => {
  const directory = join(stateRoot, 'backup-keys')
  const names = existsSync(directory) ? await readdir(directory) : []
  const clusterFiles = names.filter((name) => name.endsWith('.txt'))

  return [getLocalKeyPath(stateRoot), ...clusterFiles.map((name) => join(directory, name))]
}

const readLocalKeys = async (stateRoot: string): Promise<string[]> => {
  const paths = (await listLocalKeyFiles(stateRoot)).filter((path) => existsSync(path))
  return (await Promise.all(paths.map(readKeyFile))).flatMap(parseSecretKeys)
}

const requireSecretKeys = async (path: string): Promise<string[]> => {
  const secrets = parseSecretKeys(await readKeyFile(path))
  if (secrets.length > 0) return secrets

  throw problemError('backup-key-unusable', { key: path, reason: 'it holds no secret key' })
}

/**
 * Uses the given key or passphrase, or by default `clusterKeys` and all keys on this computer.
 * Throws backup-key-unusable.
 */
export const createDecrypter = async (
  keys: BackupKeys,
  stateRoot: string,
  clusterKeys: readonly string[] = [],
): Promise<Decrypter> => {
  const { Decrypter } = await import('age-encryption')
  const decrypter = new Decrypter()
  if (keys.passphraseFile) decrypter.addPassphrase(await readPassphrase(keys.passphraseFile))
  if (keys.passphraseFile && !keys.identityFile) return decrypter

  const known = keys.identityFile ? [] : [...clusterKeys, ...(await readLocalKeys(stateRoot))]
  const secrets =
    known.length > 0
      ? known
      : await requireSecretKeys(keys.identityFile ?? getLocalKeyPath(stateRoot))

  for (const secret of new Set(secrets)) decrypter.addIdentity(secret)
  return decrypter
}
