// Creates, stores and reads a cluster's three CAs and its service account key. `dir` is the
// cluster's PKI directory in the local state.

import { access, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseCertificate, parsePrivateKey, splitPemBlocks } from '../base/pem.js'
import { readOrEmpty } from '../base/read-or-empty.js'
import { sha256 } from '../base/sha256.js'
import { fallBackTo } from '../base/trace.js'
import { readEncryption, serializeSharedKeys } from '../features/encryption/render.js'
import type { Cluster } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { generateCa, generateSigningKey, type KeyPair } from './issue.js'
import { sameKey } from './same-key.js'
import { createDirectory, replaceFile } from './store.js'
import { userEtcdTls } from './user-etcd.js'

/** kubeadm's file names in the certificate directory. */
export type CaName = 'ca' | 'etcd/ca' | 'front-proxy-ca'

export const commonNames: Readonly<Record<CaName, string>> = {
  ca: 'kubernetes',
  'etcd/ca': 'etcd-ca',
  'front-proxy-ca': 'front-proxy-ca',
}

export const caNames = Object.keys(commonNames) as CaName[]

/** A CA. Its own `cert` and `key` are the pair that signs. */
export interface CertificateAuthority extends KeyPair {
  /** Key pairs that are trusted too. Empty, except while the CA is replaced (rotation.ts). */
  others: readonly KeyPair[]
  /** Certificates without a key in the same file, such as the root above an intermediate CA. */
  keyless: readonly string[]
}

export interface CertificateAuthorities {
  certificates: Readonly<Record<CaName, CertificateAuthority>>
  /**
   * Certificates of the cluster's CA that its predecessors signed, the latest first. With them, API
   * servers are accepted by pods that know only a previous CA. Empty if the CA was never replaced.
   */
  crossSigned: string
  /** The content of the file `previousBackupKeysName`, or empty. */
  previousBackupKeys: string
  /**
   * Signs service account tokens. Must be the same on every control plane; otherwise they would
   * reject each other's tokens.
   */
  serviceAccount: { key: string; pub: string }
}

/** The CA bundle for components that verify peers. Its order does not depend on which CA signs. */
export const getTrustBundle = ({ cert, others, keyless }: CertificateAuthority): string =>
  [cert, ...others.map((other) => other.cert), ...keyless].sort().join('')

/** Certificates and keys for components that sign: they use the first entry of each file. */
export const getSigningFiles = ({ cert, key, others, keyless }: CertificateAuthority): KeyPair => ({
  cert: [cert, ...others.map((other) => other.cert), ...keyless].join(''),
  key: [key, ...others.map((other) => other.key)].join(''),
})

const caDirectory = (dir: string): string => join(dir, 'authorities')
export const caPath = (dir: string, name: string): string => join(caDirectory(dir), name)

/** Generates a CA and returns its certificate and key by file name. */
export const generateCaFiles = async (
  name: CaName,
  nowMs = Date.now(),
): Promise<Record<string, string>> => {
  const { cert, key } = await generateCa(commonNames[name], nowMs)
  return { [`${name}.crt`]: cert, [`${name}.key`]: key }
}

/** Created atomically: either all CAs exist or none. */
export const createCAs = async (dir: string, nowMs: number): Promise<void> => {
  const serviceAccount = await generateSigningKey()
  const files: Record<string, string> = {
    'sa.key': serviceAccount.key,
    'sa.pub': serviceAccount.pub,
  }

  for (const name of caNames) Object.assign(files, await generateCaFiles(name, nowMs))
  await createDirectory(caDirectory(dir), files)
}

export const casExist = async (dir: string): Promise<boolean> =>
  access(caDirectory(dir)).then(() => true, fallBackTo(false))

/**
 * Reads the certificates of the cluster CA, the signing one first. Undefined if the CA does not
 * exist yet.
 */
export const readCertificate = (dir: string): Promise<string | undefined> =>
  readFile(caPath(dir, 'ca.crt'), 'utf8').catch(fallBackTo(undefined))

/**
 * Stores the CAs of a cluster that was created from another computer, atomically. Returns false if
 * there are some already.
 */
export const adoptCAs = (dir: string, files: Record<string, string>): Promise<boolean> =>
  createDirectory(caDirectory(dir), files)

/**
 * Replaces stored CAs with their successors from another computer. After a kill in between, each
 * certificate still has its key, because the previous keys are removed last.
 */
export const replaceCAs = async (dir: string, files: Record<string, string>): Promise<void> => {
  const keys = Object.entries(files).filter(([name]) => name.endsWith('.key'))
  for (const [name, text] of keys) {
    await replaceFile(caPath(dir, name), text + (await readFile(caPath(dir, name), 'utf8')))
  }
  for (const [name, text] of Object.entries(files)) {
    if (!name.endsWith('.key')) await replaceFile(caPath(dir, name), text)
  }
  for (const [name, text] of keys) await replaceFile(caPath(dir, name), text)
}

/** File names, relative to the certificate directory of a machine. */
export const caFileNames = [
  ...caNames.flatMap((name) => [`${name}.crt`, `${name}.key`]),
  'sa.key',
  'sa.pub',
]

/**
 * Exists only after a replacement of the cluster's CA. Not a .crt file, because kubeadm would renew
 * it.
 */
export const crossSignedName = 'ca-cross-signed.pem'

/** The keys that open backups from before a replacement of the cluster's CA (backup-key.ts). */
export const previousBackupKeysName = 'previous-backup-keys.txt'

/** The files that only a cluster has whose CA was replaced. */
export const successorFileNames = [crossSignedName, previousBackupKeysName]

/** Reads all CA files by name, for another operator or a backup. */
export const exportCAs = async (dir: string): Promise<Record<string, string>> => {
  const entries = caFileNames.map(async (name) => [name, await readFile(caPath(dir, name), 'utf8')])
  const files: Record<string, string> = Object.fromEntries(await Promise.all(entries))
  for (const name of successorFileNames) {
    const text = await readOrEmpty(caPath(dir, name))
    if (text) files[name] = text
  }

  return files
}

/**
 * Digest of what all operators of a cluster must have in common: its CAs, the keys for service
 * accounts and Secrets, and the credentials for the user's own etcd. Throws
 * external-etcd-credentials-unreadable.
 */
export const casDigest = async (dir: string, { external }: Cluster['etcd']): Promise<string> => {
  // With external etcd, each computer has its own unused etcd CA, so it is left out.
  const names = ['ca.crt', 'front-proxy-ca.crt', 'sa.pub', ...(external ? [] : ['etcd/ca.crt'])]
  const texts = await Promise.all(names.map((name) => readOrEmpty(caPath(dir, name))))
  const encryption = serializeSharedKeys(await readEncryption(dir))

  return sha256(
    JSON.stringify([
      texts,
      external && (await userEtcdTls(external)),
      ...(encryption ? [encryption] : []),
    ]),
  )
}

/**
 * Reads the stored CAs and the service account keys. Throws authorities-damaged if a file is
 * missing or if key and certificate do not match. The CAs may have expired (see `renewCAs`).
 */
export const readCAs = async (dir: string): Promise<CertificateAuthorities> => {
  const read = async (name: string): Promise<string> => {
    const path = caPath(dir, name)
    try {
      return await readFile(path, 'utf8')
    } catch (cause) {
      throw problemError('authorities-damaged', { path, reason: 'it cannot be read' }, { cause })
    }
  }

  /**
   * Finds the key of each certificate or public key. The order of the keys has no meaning, because
   * two files cannot change at once.
   */
  const readPairs = async (
    file: string,
    keyFile: string,
    matchesKey: (text: string, key: string) => boolean,
  ): Promise<CertificateAuthority> => {
    const path = caPath(dir, file)
    const texts = splitPemBlocks(await read(file))
    const keys = splitPemBlocks(await read(keyFile))
    const [first, ...rest] = texts.map((cert) => ({
      cert,
      key: parseOrReportDamage(path, () => keys.find((key) => matchesKey(cert, key))) ?? '',
    }))
    if (!first) {
      throw problemError('authorities-damaged', { path, reason: 'it is not a valid PEM file' })
    }
    if (!first.key) {
      throw problemError('authorities-damaged', {
        path,
        reason: 'its key belongs to another certificate',
      })
    }

    return {
      ...first,
      others: rest.filter(({ key }) => key),
      keyless: rest.filter(({ key }) => !key).map(({ cert }) => cert),
    }
  }

  const certificates = {} as Record<CaName, CertificateAuthority>
  for (const name of caNames) {
    certificates[name] = await readPairs(`${name}.crt`, `${name}.key`, (cert, key) =>
      parseCertificate(cert).checkPrivateKey(parsePrivateKey(key)),
    )
  }

  const serviceAccount = getSigningFiles(
    await readPairs('sa.pub', 'sa.key', (pub, key) => sameKey(key, pub)),
  )
  const crossSigned = await readOrEmpty(caPath(dir, crossSignedName))
  return {
    certificates,
    crossSigned,
    previousBackupKeys: await readOrEmpty(caPath(dir, previousBackupKeysName)),
    serviceAccount: { key: serviceAccount.key, pub: serviceAccount.cert },
  }
}

const parseOrReportDamage = <T>(path: string, read: () => T): T => {
  try {
    return read()
  } catch (cause) {
    throw problemError(
      'authorities-damaged',
      { path, reason: 'it is not a valid PEM file' },
      { cause },
    )
  }
}
