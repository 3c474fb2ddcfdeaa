// Replaces certificate authorities in three phases. After each phase, all machines must have the
// new files before the next one begins.
//
// - trust: the new CA exists; components trust both
// - issue: the new CA signs all certificates; components trust both
// - forget: components trust only the new CA
//
// The current phase is stored only in the certificate files: the first certificate belongs to the
// CA that signs, and all are trusted. So another operator or a backup has it too. Each phase can be
// repeated after a kill.

import { createPublicKey, X509Certificate } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { splitPemBlocks } from '../base/pem.js'
import { readOrEmpty } from '../base/read-or-empty.js'
import { parseRecord } from '../config/record.js'
import { addBackupKeys, deriveBackupKey } from './backup-key.js'
import {
  type CaName,
  caNames,
  caPath,
  commonNames,
  crossSignedName,
  previousBackupKeysName,
} from './cas.js'
import { crossSign, generateCa, generateSigningKey, type KeyPair } from './issue.js'
import { sameKey } from './same-key.js'
import { replaceFile } from './store.js'

export const rotationPhases = ['trust', 'issue', 'forget'] as const
export type RotationPhase = (typeof rotationPhases)[number]

/**
 * A CA, or `sa`, the key pair that signs the tokens of service accounts. Its public keys take the
 * place of certificates.
 */
export type RotationName = CaName | 'sa'

/** A rotation that has begun: the certificates of the CAs to replace, by name. */
export type Rotation = Readonly<Partial<Record<RotationName, readonly string[]>>>

const rotationRecord: z.ZodType<Rotation> = z.partialRecord(
  z.enum([...caNames, 'sa']),
  z.array(z.string()),
)

const recordPath = (dir: string): string => join(dir, 'rotation.json')

const certificatePath = (dir: string, name: RotationName): string =>
  caPath(dir, name === 'sa' ? 'sa.pub' : `${name}.crt`)

const readCertificates = async (dir: string, name: RotationName): Promise<string[]> =>
  splitPemBlocks(await readFile(certificatePath(dir, name), 'utf8'))

const generateSuccessor = async (
  name: RotationName,
  previous: string | undefined,
  nowMs: number,
): Promise<KeyPair> => {
  if (name !== 'sa') return generateCa(commonNames[name], nowMs)
  const { pub, key } = await generateSigningKey(previous)
  return { cert: pub, key }
}

/** Returns the rotation that was begun and not ended. */
export const readUnfinishedRotation = async (dir: string): Promise<Rotation | undefined> => {
  const text = await readOrEmpty(recordPath(dir))
  return text === '' ? undefined : parseRecord(rotationRecord, text, recordPath(dir))
}

/** Records that all current CAs with these names are to be replaced. */
export const beginRotation = async (
  dir: string,
  names: readonly RotationName[],
): Promise<Rotation> => {
  const entries = await Promise.all(
    names.map(async (name) => [name, await readCertificates(dir, name)]),
  )
  const rotation = Object.fromEntries(entries) as Rotation
  await replaceFile(recordPath(dir), JSON.stringify(rotation))

  return rotation
}

/**
 * Keeps a CA certificate that is reissued during a rotation marked for replacement. `latest` maps
 * each previous certificate to its reissued one.
 */
export const keepInRotation = async (
  dir: string,
  name: CaName,
  latest: ReadonlyMap<string, string>,
): Promise<void> => {
  const rotation = await readUnfinishedRotation(dir)
  const previous = rotation?.[name]
  if (!previous) return

  // With both, the record is correct before and after the certificates change.
  const certificates = new Set(
    previous.flatMap((certificate) => [certificate, latest.get(certificate) ?? certificate]),
  )
  await replaceFile(recordPath(dir), JSON.stringify({ ...rotation, [name]: [...certificates] }))
}

export const endRotation = (dir: string): Promise<void> => rm(recordPath(dir), { force: true })

/**
 * Lists the CAs that have both a previous and a new key: their rotation was begun, here or by
 * another operator, and has not ended.
 */
export const listNamesInRotation = async (dir: string): Promise<RotationName[]> => {
  const names = [...caNames, 'sa'] as const
  const counts = await Promise.all(
    names.map(async (name) => {
      const keys = splitPemBlocks(await readFile(caPath(dir, `${name}.key`), 'utf8'))
      const certificates = await readCertificates(dir, name)
      return certificates.filter((pem) => keys.some((key) => sameKey(key, pem))).length
    }),
  )

  return names.filter((_, i) => (counts[i] ?? 0) > 1)
}

/**
 * Abandons the local rotation if it cannot continue with CAs that came from another operator:
 * either no CA to replace is left, or a CA has several successors, of which only one would stay.
 */
export const endOutdatedRotation = async (dir: string): Promise<void> => {
  const rotation = (await readUnfinishedRotation(dir)) ?? {}
  const entries = Object.entries(rotation) as [RotationName, readonly string[]][]

  const counts = await Promise.all(
    entries.map(async ([name, previous]) => {
      const certificates = await readCertificates(dir, name)
      const toReplace = certificates.filter((certificate) => previous.includes(certificate)).length
      return { toReplace, successors: certificates.length - toReplace }
    }),
  )

  const isComplete = counts.every(({ toReplace }) => toReplace === 0)
  const isAmbiguous = counts.some(({ successors }) => successors > 1)
  if (isComplete || isAmbiguous) await endRotation(dir)
}

/** The phases that the stored CAs have not reached yet. */
export const listRemainingPhases = async (
  dir: string,
  rotation: Rotation,
): Promise<RotationPhase[]> => {
  const names = Object.keys(rotation) as RotationName[]
  // For each CA, whether each of its certificates is an old one. The first certificate signs.
  const previousFlags = await Promise.all(
    names.map(async (name) =>
      (await readCertificates(dir, name)).map((pem) => rotation[name]?.includes(pem)),
    ),
  )

  const isPending = {
    trust: previousFlags.some((flags) => !flags.includes(false)),
    issue: previousFlags.some(([isSignerPrevious]) => isSignerPrevious),
    forget: previousFlags.some((flags) => flags.includes(true)),
  }

  return rotationPhases.filter((phase) => isPending[phase])
}

/** Changes the stored CAs to a phase. Returns false if they have reached it already. */
export const enterPhase = async (
  dir: string,
  rotation: Rotation,
  phase: RotationPhase,
  nowMs: number,
): Promise<boolean> => {
  const names = Object.keys(rotation) as RotationName[]
  const changes = names.map((name) => transitions[phase](dir, name, new Set(rotation[name]), nowMs))
  return (await Promise.all(changes)).includes(true)
}

type PhaseTransition = (
  dir: string,
  name: RotationName,
  previous: ReadonlySet<string>,
  nowMs: number,
) => Promise<boolean>

/** Keys are written before their certificates, and removed after them. */
const transitions: Record<RotationPhase, PhaseTransition> = {
  trust: async (dir, name, previous, nowMs) => {
    const certificates = await readCertificates(dir, name)
    if (!certificates.every((certificate) => previous.has(certificate))) return false

    const successor = await generateSuccessor(name, certificates[0], nowMs)
    const keyPath = caPath(dir, `${name}.key`)
    await replaceFile(keyPath, (await readFile(keyPath, 'utf8')) + successor.key)
    await replaceFile(certificatePath(dir, name), [...certificates, successor.cert].join(''))

    return true
  },
  issue: async (dir, name, previous) => {
    const certificates = await readCertificates(dir, name)
    const [signingCert = ''] = certificates
    const next = certificates.find((certificate) => !previous.has(certificate))
    if (next === undefined || !previous.has(signingCert)) return false

    if (name === 'ca') {
      await writeCrossSigned(dir, next, signingCert)
      await keepBackupKey(dir, signingCert)
    }

    await replaceFile(
      certificatePath(dir, name),
      [next, ...certificates.filter((certificate) => certificate !== next)].join(''),
    )

    return true
  },
  forget: async (dir, name, previous) => {
    const certificates = await readCertificates(dir, name)
    const successors = certificates.filter((certificate) => !previous.has(certificate))
    if (successors.length === 0) return false

    if (successors.length < certificates.length) {
      await replaceFile(certificatePath(dir, name), successors.join(''))
    }

    const keyPath = caPath(dir, `${name}.key`)
    const keys = splitPemBlocks(await readFile(keyPath, 'utf8'))
    const usedKeys = keys.filter((key) =>
      successors.some((certificate) => sameKey(key, certificate)),
    )
    if (usedKeys.length < keys.length) await replaceFile(keyPath, usedKeys.join(''))

    return successors.length < certificates.length
  },
}

const readCaKey = async (dir: string, certificate: string): Promise<string> => {
  const keys = splitPemBlocks(await readFile(caPath(dir, 'ca.key'), 'utf8'))
  return keys.find((candidate) => sameKey(candidate, certificate)) ?? ''
}

/** Earlier backups must still open when the CA from which their key was derived is gone. */
const keepBackupKey = async (dir: string, signingCert: string): Promise<void> => {
  const { secret } = deriveBackupKey(await readCaKey(dir, signingCert))
  await addBackupKeys(caPath(dir, previousBackupKeysName), [secret])
}

const writeCrossSigned = async (dir: string, next: string, signingCert: string): Promise<void> => {
  const path = caPath(dir, crossSignedName)
  const key = await readCaKey(dir, signingCert)
  const earlierCerts = splitPemBlocks(await readOrEmpty(path)).filter(
    (block) => !sameKey(block, next),
  )
  await replaceFile(
    path,
    [await crossSign(next, commonNames.ca, { cert: signingCert, key }), ...earlierCerts].join(''),
  )
}

/**
 * Whether a CA is the same as a previous one or its successor. The previous CA signed the proof, so
 * no other cluster can have it. All parameters are PEM texts with one or more certificates.
 */
export const isSuccessor = (current: string, crossSigned: string, previous: string): boolean => {
  const keys = splitPemBlocks(previous)
  // Each cross-signed certificate is signed by its predecessor, so follow the chain from the
  // oldest, which is last in the file.
  for (const block of splitPemBlocks(crossSigned).reverse()) {
    if (keys.some((key) => new X509Certificate(block).verify(createPublicKey(key)))) {
      keys.push(block)
    }
  }

  return splitPemBlocks(current).some((block) => keys.some((key) => sameKey(key, block)))
}
