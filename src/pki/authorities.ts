import { createPrivateKey, X509Certificate } from 'node:crypto'
import { access, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pemBlocks } from '../base/pem.js'
import { sha256 } from '../base/sha256.js'
import { fallBackTo } from '../base/trace.js'
import { readEncryption, sharedText } from '../features/encryption/render.js'
import type { Cluster } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { type KeyPair, makeAuthority, makeSigningKey } from './issue.js'
import { sameKey } from './same-key.js'
import { createDirectory, replaceFile } from './store.js'
import { userEtcdTls } from './user-etcd.js'

/** kubeadm's file names in the certificate directory. */
export type AuthorityName = 'ca' | 'etcd/ca' | 'front-proxy-ca'

export const commonNames: Readonly<Record<AuthorityName, string>> = {
  ca: 'kubernetes',
  'etcd/ca': 'etcd-ca',
  'front-proxy-ca': 'front-proxy-ca',
}
export const authorityNames = Object.keys(commonNames) as AuthorityName[]

/** Signs with its own key pair. */
export interface Authority extends KeyPair {
  /** Key pairs that are trusted too. Empty, except while the authority is replaced (rotation.ts). */
  others: readonly KeyPair[]
  /** Certificates without a key in the same file, such as the root above an intermediate authority. */
  keyless: readonly string[]
}

export interface Authorities {
  certificates: Readonly<Record<AuthorityName, Authority>>
  /**
   * Certificates of the cluster's authority that its predecessors signed, the latest first. With them, API servers are accepted by pods
   * that know only a previous authority. Empty if the authority was never replaced.
   */
  crossSigned: string
  /** Signs service account tokens. Must be the same on every control plane; otherwise they would reject each other's tokens. */
  serviceAccount: { key: string; pub: string }
}

/** Certificates for programs that verify others. Their order does not depend on which authority signs. */
export const trustedBy = ({ cert, others, keyless }: Authority): string =>
  [cert, ...others.map((one) => one.cert), ...keyless].sort().join('')

/** Certificates and keys for programs that sign: they use the first of each file. */
export const signingFiles = ({ cert, key, others, keyless }: Authority): KeyPair => ({
  cert: [cert, ...others.map((one) => one.cert), ...keyless].join(''),
  key: [key, ...others.map((one) => one.key)].join(''),
})

const folder = (dir: string): string => join(dir, 'authorities')
export const authorityPath = (dir: string, name: string): string => join(folder(dir), name)

/** A new authority with its file names. */
export const makeAuthorityFiles = async (name: AuthorityName, nowMs = Date.now()): Promise<Record<string, string>> => {
  const { cert, key } = await makeAuthority(commonNames[name], nowMs)
  return { [`${name}.crt`]: cert, [`${name}.key`]: key }
}

/** Created atomically: either all authorities exist or none. */
export const makeAuthorities = async (dir: string, nowMs: number): Promise<void> => {
  const serviceAccount = await makeSigningKey()
  const files: Record<string, string> = { 'sa.key': serviceAccount.key, 'sa.pub': serviceAccount.pub }
  for (const name of authorityNames) Object.assign(files, await makeAuthorityFiles(name, nowMs))
  await createDirectory(folder(dir), files)
}

export const authoritiesExist = async (dir: string): Promise<boolean> => access(folder(dir)).then(() => true, fallBackTo(false))

/** Certificates of the cluster's authority, that of the signing one first. Undefined if it does not exist yet. */
export const readCertificate = (dir: string): Promise<string | undefined> =>
  readFile(authorityPath(dir, 'ca.crt'), 'utf8').catch(fallBackTo(undefined))

/** Stores the authorities of a cluster that was created from another computer, atomically. Returns false if there are some already. */
export const adoptAuthorities = (dir: string, files: Record<string, string>): Promise<boolean> => createDirectory(folder(dir), files)

/**
 * Replaces stored authorities with their successors from another computer. After a kill in between, each certificate still has its key,
 * because the previous keys are removed last.
 */
export const replaceAuthorities = async (dir: string, files: Record<string, string>): Promise<void> => {
  const keys = Object.entries(files).filter(([name]) => name.endsWith('.key'))
  for (const [name, text] of keys) await replaceFile(authorityPath(dir, name), text + (await readFile(authorityPath(dir, name), 'utf8')))
  for (const [name, text] of Object.entries(files)) if (!name.endsWith('.key')) await replaceFile(authorityPath(dir, name), text)
  for (const [name, text] of keys) await replaceFile(authorityPath(dir, name), text)
}

/** File names, relative to the certificate directory of a machine. */
export const authorityFileNames = [...authorityNames.flatMap((name) => [`${name}.crt`, `${name}.key`]), 'sa.key', 'sa.pub']
/** Exists only after a replacement of the cluster's authority. Not a .crt file, because kubeadm would renew it. */
export const crossSignedName = 'ca-cross-signed.pem'

const readOptional = (path: string): Promise<string> => readFile(path, 'utf8').catch(fallBackTo(''))

/** All of them by name, for another operator or a backup. */
export const exportAuthorities = async (dir: string): Promise<Record<string, string>> => {
  const read = authorityFileNames.map(async (name) => [name, await readFile(authorityPath(dir, name), 'utf8')])
  const crossSigned = await readOptional(authorityPath(dir, crossSignedName))
  return { ...Object.fromEntries(await Promise.all(read)), ...(crossSigned ? { [crossSignedName]: crossSigned } : {}) }
}

/**
 * Digest of what all operators of a cluster must have in common: its authorities, the keys for service accounts and Secrets, and the credentials for the
 * user's own etcd. Throws external-etcd-credentials-unreadable.
 */
export const authoritiesDigest = async (dir: string, { external }: Cluster['etcd']): Promise<string> => {
  // With the user's own etcd, each computer has another authority for it, which nothing uses.
  const names = ['ca.crt', 'front-proxy-ca.crt', 'sa.pub', ...(external ? [] : ['etcd/ca.crt'])]
  const texts = await Promise.all(names.map((name) => readOptional(authorityPath(dir, name))))
  const encryption = sharedText(await readEncryption(dir))
  return sha256(JSON.stringify([texts, external && (await userEtcdTls(external)), ...(encryption ? [encryption] : [])]))
}

/** Throws authorities-damaged if a file is missing or if key and certificate do not match. They may have expired (renew-authorities.ts). */
export const readAuthorities = async (dir: string): Promise<Authorities> => {
  const read = async (name: string): Promise<string> => {
    const path = authorityPath(dir, name)
    try {
      return await readFile(path, 'utf8')
    } catch (cause) {
      throw problemError('authorities-damaged', { path, reason: 'it cannot be read' }, { cause })
    }
  }
  /** Finds the key of each certificate or public key. The order of the keys has no meaning, because two files cannot change at once. */
  const readPairs = async (file: string, keyFile: string, belongs: (text: string, key: string) => boolean): Promise<Authority> => {
    const path = authorityPath(dir, file)
    const [texts, keys] = [pemBlocks(await read(file)), pemBlocks(await read(keyFile))]
    const [first, ...rest] = texts.map((cert) => ({ cert, key: parse(path, () => keys.find((one) => belongs(cert, one))) ?? '' }))
    if (!first) throw problemError('authorities-damaged', { path, reason: 'it is not a valid PEM file' })
    if (!first.key) throw problemError('authorities-damaged', { path, reason: 'its key belongs to another certificate' })
    return { ...first, others: rest.filter(({ key }) => key), keyless: rest.flatMap(({ cert, key }) => (key ? [] : [cert])) }
  }
  const certificates = {} as Record<AuthorityName, Authority>
  for (const name of authorityNames) {
    certificates[name] = await readPairs(`${name}.crt`, `${name}.key`, (cert, key) =>
      new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)),
    )
  }
  const account = signingFiles(await readPairs('sa.pub', 'sa.key', (pub, key) => sameKey(key, pub)))
  const crossSigned = await readOptional(authorityPath(dir, crossSignedName))
  return { certificates, crossSigned, serviceAccount: { key: account.key, pub: account.cert } }
}

const parse = <T>(path: string, read: () => T): T => {
  try {
    return read()
  } catch (cause) {
    throw problemError('authorities-damaged', { path, reason: 'it is not a valid PEM file' }, { cause })
  }
}
