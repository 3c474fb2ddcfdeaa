// The age key that opens a cluster's backups. It is derived from the key of the cluster's CA, so
// whoever has the CA has it too: every operator and every control plane. A new CA brings a new key,
// because backups contain the CA. `dir` is the cluster's PKI directory in the local state.

import { createPrivateKey, createPublicKey, hkdfSync } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { parsePrivateKey, splitPemBlocks } from '../base/pem.js'
import { readOrEmpty } from '../base/read-or-empty.js'
import { caPath, previousBackupKeysName } from './cas.js'
import { replaceFile } from './store.js'

const bech32Alphabet = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l'
const bech32Generator = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3]

/** Bech32 (BIP 173), in which age writes its keys. */
const encodeBech32 = (prefix: string, bytes: Buffer): string => {
  const bits = [...bytes].map((byte) => byte.toString(2).padStart(8, '0')).join('')
  const words = (bits.match(/.{1,5}/g) ?? []).map((word) => Number.parseInt(word.padEnd(5, '0'), 2))
  const codes = [...Buffer.from(prefix)]
  const prefixWords = [...codes.map((code) => code >> 5), 0, ...codes.map((code) => code & 31)]

  let checksum = 1
  for (const word of [...prefixWords, ...words, 0, 0, 0, 0, 0, 0]) {
    const top = checksum >> 25
    checksum = ((checksum & 0x1ffffff) << 5) ^ word
    for (const [bit, value] of bech32Generator.entries()) checksum ^= value * ((top >> bit) & 1)
  }

  const checkWords = [25, 20, 15, 10, 5, 0].map((shift) => ((checksum ^ 1) >> shift) & 31)
  return `${prefix}1${[...words, ...checkWords].map((word) => bech32Alphabet[word]).join('')}`
}

/** In PKCS #8, an X25519 key is these bytes and the key itself (RFC 8410). */
const pkcs8Prefix = Buffer.from('302e020100300506032b656e04220420', 'hex')

/** `caKey` is PEM. Stored backups depend on this calculation, so it must never change. */
export const deriveBackupKey = (caKey: string): { secret: string; recipient: string } => {
  // The private number is the same in every encoding of an RSA or elliptic curve key.
  const { d: privateNumber } = parsePrivateKey(caKey).export({ format: 'jwk' })
  if (!privateNumber) throw new Error('the key of the CA has no private part')

  const material = Buffer.from(privateNumber, 'base64url')
  const secret = Buffer.from(hkdfSync('sha256', material, '', 'quorate.dev/backup-key', 32))

  const pkcs8 = Buffer.concat([pkcs8Prefix, secret])
  const publicKey = createPublicKey(createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' }))
  const publicBytes = publicKey.export({ format: 'der', type: 'spki' }).subarray(-32)

  return {
    secret: encodeBech32('age-secret-key-', secret).toUpperCase(),
    recipient: encodeBech32('age', publicBytes),
  }
}

/** A file that cannot be read is an error, so that its keys are never overwritten. */
const readLines = async (path: string): Promise<string[]> =>
  existsSync(path) ? (await readFile(path, 'utf8')).split('\n').filter(Boolean) : []

/** Adds secret keys to a file in the format of age. Never removes one. */
export const addBackupKeys = async (path: string, secrets: readonly string[]): Promise<void> => {
  const lines = await readLines(path)
  const newSecrets = [...new Set(secrets)].filter((secret) => !lines.includes(secret))
  if (newSecrets.length > 0) await replaceFile(path, `${[...newSecrets, ...lines].join('\n')}\n`)
}

/** The secret keys of the current CA and of its predecessors. Empty if there is no CA yet. */
export const listBackupKeys = async (dir: string): Promise<string[]> => {
  const caKeys = splitPemBlocks(await readOrEmpty(caPath(dir, 'ca.key')))
  const previousKeys = await readLines(caPath(dir, previousBackupKeysName))
  return [...caKeys.map((key) => deriveBackupKey(key).secret), ...previousKeys]
}

/**
 * Saves the cluster's keys in a file that the owner can copy. That file stays when the cluster is
 * deleted, because copies of its backups may exist.
 */
export const saveBackupKeys = async (state: { pki: string; backupKeys: string }): Promise<void> =>
  addBackupKeys(state.backupKeys, await listBackupKeys(state.pki))
