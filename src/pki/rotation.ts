import { createPublicKey, X509Certificate } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { pemBlocks } from '../base/pem.js'
import { fallBackTo } from '../base/trace.js'
import { parseRecord } from '../config/record.js'
import { type CaName, caNames, caPath, commonNames, crossSignedName } from './authorities.js'
import { crossSign, type KeyPair, makeCa, makeSigningKey } from './issue.js'
import { sameKey } from './same-key.js'
import { replaceFile } from './store.js'

/**
 * Replaces certificate authorities in three phases. After each phase, all machines must have the
 * new files before the next one begins.
 *
 *   trust    the new CA exists; programs trust both
 *   issue    the new CA signs all certificates; programs trust both
 *   forget   programs trust only the new CA
 *
 * The state of each phase is only in the certificate files: the first certificate belongs to the CA
 * that signs, all of them are trusted. So another operator or a backup has it too. Each phase can
 * be repeated after a kill.
 */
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
const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(fallBackTo(''))

const certificatePath = (dir: string, name: RotationName): string =>
  caPath(dir, name === 'sa' ? 'sa.pub' : `${name}.crt`)

const certificatesOf = async (dir: string, name: RotationName): Promise<string[]> =>
  pemBlocks(await readFile(certificatePath(dir, name), 'utf8'))

const make = async (
  name: RotationName,
  previous: string | undefined,
  nowMs: number,
): Promise<KeyPair> => {
  if (name !== 'sa') return makeCa(commonNames[name], nowMs)
  const { pub, key } = await makeSigningKey(previous)
  return { cert: pub, key }
}

/** Returns the rotation that was begun and not ended. */
export const unfinishedRotation = async (dir: string): Promise<Rotation | undefined> => {
  const text = await read(recordPath(dir))
  return text === '' ? undefined : parseRecord(rotationRecord, text, recordPath(dir))
}

/** Records that all current CAs with these names are to be replaced. */
export const beginRotation = async (
  dir: string,
  names: readonly RotationName[],
): Promise<Rotation> => {
  const found = await Promise.all(
    names.map(async (name) => [name, await certificatesOf(dir, name)]),
  )
  const rotation = Object.fromEntries(found) as Rotation
  await replaceFile(recordPath(dir), JSON.stringify(rotation))

  return rotation
}

/**
 * Certificates that are issued again during a rotation are still those to replace. `latest` has the
 * new certificate for each previous one.
 */
export const keepInRotation = async (
  dir: string,
  name: CaName,
  latest: ReadonlyMap<string, string>,
): Promise<void> => {
  const rotation = await unfinishedRotation(dir)
  const previous = rotation?.[name]
  if (!previous) return

  // With both, the record is correct before and after the certificates change.
  const all = new Set(previous.flatMap((one) => [one, latest.get(one) ?? one]))
  await replaceFile(recordPath(dir), JSON.stringify({ ...rotation, [name]: [...all] }))
}

export const endRotation = (dir: string): Promise<void> => rm(recordPath(dir), { force: true })

/**
 * Names with previous and new keys: the rotation was begun here or by another operator, and has not
 * ended.
 */
export const namesInRotation = async (dir: string): Promise<RotationName[]> => {
  const names = [...caNames, 'sa'] as const
  const counts = await Promise.all(
    names.map(async (name) => {
      const keys = pemBlocks(await readFile(caPath(dir, `${name}.key`), 'utf8'))
      return (await certificatesOf(dir, name)).filter((certificate) =>
        keys.some((key) => sameKey(key, certificate)),
      ).length
    }),
  )

  return names.filter((_, i) => (counts[i] ?? 0) > 1)
}

/**
 * Ends the rotation that was begun here if it cannot continue with the current CAs, which are from
 * another operator: none of those to replace is left, or one has several successors, of which only
 * one would stay.
 */
export const endOutdatedRotation = async (dir: string): Promise<void> => {
  const rotation = Object.entries((await unfinishedRotation(dir)) ?? {}) as [
    RotationName,
    readonly string[],
  ][]

  const found = rotation.map(async ([name, previous]) => {
    const certificates = await certificatesOf(dir, name)
    const left = certificates.filter((certificate) => previous.includes(certificate)).length
    return { left, successors: certificates.length - left }
  })

  const all = await Promise.all(found)
  if (all.every(({ left }) => left === 0) || all.some(({ successors }) => successors > 1)) {
    await endRotation(dir)
  }
}

/** The phases that the stored CAs have not reached yet. */
export const phasesLeft = async (dir: string, rotation: Rotation): Promise<RotationPhase[]> => {
  const names = Object.keys(rotation) as RotationName[]
  const arePrevious = await Promise.all(
    names.map(async (name) =>
      (await certificatesOf(dir, name)).map((pem) => rotation[name]?.includes(pem)),
    ),
  )

  const isLeft = {
    trust: arePrevious.some((all) => !all.includes(false)),
    issue: arePrevious.some(([signing]) => signing),
    forget: arePrevious.some((all) => all.includes(true)),
  }

  return rotationPhases.filter((phase) => isLeft[phase])
}

/** Changes the stored CAs to a phase. Returns false if they have reached it already. */
export const enterPhase = async (
  dir: string,
  rotation: Rotation,
  phase: RotationPhase,
  nowMs: number,
): Promise<boolean> => {
  const names = Object.keys(rotation) as RotationName[]
  const changes = names.map((name) => enter[phase](dir, name, new Set(rotation[name]), nowMs))
  return (await Promise.all(changes)).includes(true)
}

type Enter = (
  dir: string,
  name: RotationName,
  previous: ReadonlySet<string>,
  nowMs: number,
) => Promise<boolean>

/** Keys are written before their certificates, and removed after them. */
const enter: Record<RotationPhase, Enter> = {
  trust: async (dir, name, previous, nowMs) => {
    const certificates = await certificatesOf(dir, name)
    if (!certificates.every((certificate) => previous.has(certificate))) return false

    const made = await make(name, certificates[0], nowMs)
    const keyPath = caPath(dir, `${name}.key`)
    await replaceFile(keyPath, (await readFile(keyPath, 'utf8')) + made.key)
    await replaceFile(certificatePath(dir, name), [...certificates, made.cert].join(''))

    return true
  },
  issue: async (dir, name, previous) => {
    const certificates = await certificatesOf(dir, name)
    const [signing = ''] = certificates
    const next = certificates.find((certificate) => !previous.has(certificate))
    if (next === undefined || !previous.has(signing)) return false

    if (name === 'ca') await writeCrossSigned(dir, next, signing)
    await replaceFile(
      certificatePath(dir, name),
      [next, ...certificates.filter((certificate) => certificate !== next)].join(''),
    )

    return true
  },
  forget: async (dir, name, previous) => {
    const certificates = await certificatesOf(dir, name)
    const left = certificates.filter((certificate) => !previous.has(certificate))
    if (left.length === 0) return false

    if (left.length < certificates.length) {
      await replaceFile(certificatePath(dir, name), left.join(''))
    }

    const keyPath = caPath(dir, `${name}.key`)
    const keys = pemBlocks(await readFile(keyPath, 'utf8'))
    const used = keys.filter((key) => left.some((one) => sameKey(key, one)))
    if (used.length < keys.length) await replaceFile(keyPath, used.join(''))

    return left.length < certificates.length
  },
}

const writeCrossSigned = async (dir: string, next: string, signing: string): Promise<void> => {
  const path = caPath(dir, crossSignedName)
  const keys = pemBlocks(await readFile(caPath(dir, 'ca.key'), 'utf8'))
  const key = keys.find((candidate) => sameKey(candidate, signing)) ?? ''
  const earlier = pemBlocks(await read(path)).filter((block) => !sameKey(block, next))
  await replaceFile(
    path,
    [await crossSign(next, commonNames.ca, { cert: signing, key }), ...earlier].join(''),
  )
}

/**
 * Whether a CA is the same as a previous one or its successor. The previous CA signed the proof, so
 * no other cluster can have it. All parameters are PEM texts with one or more certificates.
 */
export const isSuccessor = (current: string, crossSigned: string, previous: string): boolean => {
  const keys = pemBlocks(previous)
  // The latest is first, and the key of the next one signed it.
  for (const block of pemBlocks(crossSigned).reverse()) {
    if (keys.some((key) => new X509Certificate(block).verify(createPublicKey(key)))) {
      keys.push(block)
    }
  }

  return pemBlocks(current).some((block) => keys.some((key) => sameKey(key, block)))
}
