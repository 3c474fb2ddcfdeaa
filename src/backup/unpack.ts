import { createHash } from 'node:crypto'
import { open } from 'node:fs/promises'
import { dirname } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import type { Decrypter } from 'age-encryption'
import { describeError } from '../base/describe-error.js'
import { inputLimits } from '../base/input-limits.js'
import { sha256 } from '../base/sha256.js'
import { fallBackTo } from '../base/trace.js'
import { readTar, type TarEntry } from '../bundle/tar-read.js'
import { ProblemError, problemError } from '../model/problem.js'
import { decrypt, WrongKeyError } from './age-stream.js'
import { type Manifest, manifestName, snapshotName } from './manifest.js'

export interface UnpackedBackup {
  manifest: Manifest
  /** Content of all files except the snapshot, by name. */
  texts: Record<string, string>
}

/**
 * Reads a complete backup and verifies the digest of every file. Writes the snapshot to
 * `snapshotPath` with mode 0600, or only verifies it if no path is given. Throws backup-key-wrong,
 * backup-damaged (a file is missing or differs), backup-too-new (a later format) or
 * backup-place-unusable (the snapshot cannot be written).
 */
export const unpackBackup = async (
  source: AsyncIterable<Uint8Array>,
  decrypter: Decrypter,
  { name, snapshotPath }: { name: string; snapshotPath?: string },
): Promise<UnpackedBackup> => {
  const damagedError = (reason: string, cause?: unknown): ProblemError =>
    problemError('backup-damaged', { name, reason }, { cause })

  const unzip = createGunzip({ chunkSize: 1 << 20 })
  // Pipeline errors reach the reader of `unzip`.
  const decryption = pipeline(decrypt(source, decrypter), unzip).catch(fallBackTo(undefined))

  try {
    const texts: Record<string, string> = {}
    const actualFiles: Record<string, { bytes: number; sha256: string }> = {}
    let manifest: Manifest | undefined

    for await (const entry of readTar(unzip)) {
      if (entry.path === snapshotName) {
        actualFiles[entry.path] = await storeSnapshot(entry.body, snapshotPath)
      } else {
        const bytes = await readEntry(entry)
        actualFiles[entry.path] = { bytes: bytes.length, sha256: sha256(bytes) }
        texts[entry.path] = bytes.toString('utf8')
      }

      if (manifest) continue
      if (entry.path !== manifestName) {
        throw damagedError(`it begins with ${entry.path} instead of ${manifestName}`)
      }

      manifest = JSON.parse(texts[manifestName] ?? '') as Manifest
      if (manifest.v !== 1) throw problemError('backup-too-new', { name, version: manifest.v })
    }

    if (!manifest) throw damagedError('it is empty')

    for (const [file, { bytes, sha256 }] of Object.entries(manifest.files)) {
      const actual = actualFiles[file]
      if (!actual) throw damagedError(`${file} is missing`)
      if (actual.bytes !== bytes || actual.sha256 !== sha256) {
        throw damagedError(`${file} has another sha256 than when the backup was made`)
      }
    }

    return { manifest, texts }
  } catch (error) {
    if (error instanceof ProblemError) throw error
    if (error instanceof WrongKeyError) {
      throw problemError('backup-key-wrong', { name }, { cause: error })
    }

    throw damagedError(describeError(error), error)
  } finally {
    unzip.destroy()
    await decryption
  }
}

const readEntry = async ({ path, size, body }: TarEntry): Promise<Buffer> => {
  if (size > inputLimits.backupFileBytes) throw new Error(`${path} is too large`)
  return buffer(body)
}

/**
 * Writes the snapshot of a backup with mode 0600, if a path is given. Throws backup-place-unusable.
 */
export const storeSnapshot = async (
  body: AsyncIterable<Uint8Array>,
  path: string | undefined,
): Promise<{ bytes: number; sha256: string }> => {
  // Report local write errors separately, so that they are not mistaken for a damaged backup.
  const withStorageError = <T>(work: Promise<T> | undefined): Promise<T | undefined> =>
    Promise.resolve(work).catch((cause: unknown) => {
      throw problemError(
        'backup-place-unusable',
        { place: dirname(path ?? ''), reason: describeError(cause) },
        { cause },
      )
    })

  const file = await withStorageError(path === undefined ? undefined : open(path, 'w', 0o600))
  try {
    const hash = createHash('sha256')
    let bytes = 0
    for await (const part of body) {
      hash.update(part)
      bytes += part.length
      await withStorageError(file?.writeFile(part))
    }

    return { bytes, sha256: hash.digest('hex') }
  } finally {
    await file?.close()
  }
}
