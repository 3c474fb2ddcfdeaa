import { mkdir, mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { generateTempPath, removeAbandonedTempFiles, replaceFile } from '../base/atomic-file.js'
import { discardError } from '../base/trace.js'
import {
  followIndexes,
  type Image,
  type Manifest,
  maxManifestBytes,
  parseManifest,
} from './manifest.js'

/**
 * Path of a blob in an image store. Each blob is a file named by its digest, as in the OCI image
 * layout, and is either complete or absent.
 */
export const blobPath = (directory: string, digest: string): string =>
  join(directory, 'blobs', digest.replace(':', '/'))

/** Undefined if the file does not exist. */
export const findFileSize = (path: string): Promise<number | undefined> =>
  stat(path).then(
    ({ size }) => size,
    (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
      discardError(error)
      return undefined
    },
  )

export const writeBlob = async (
  directory: string,
  { digest, bytes }: { digest: string; bytes: Buffer },
): Promise<void> => {
  await mkdir(dirname(blobPath(directory, digest)), { recursive: true, mode: 0o700 })
  await replaceFile(blobPath(directory, digest), bytes)
}

/** Throws an Error if the manifest is missing or damaged. */
export const readManifest = async (directory: string, digest: string): Promise<Manifest> => {
  const size = await findFileSize(blobPath(directory, digest))
  if (size === undefined) throw new Error(`the manifest ${digest} is missing`)

  const manifest =
    size > maxManifestBytes ? undefined : parseManifest(await readFile(blobPath(directory, digest)))
  if (manifest?.digest !== digest) throw new Error(`the manifest ${digest} is damaged`)

  return manifest
}

/** Reads an image from a store. Throws PlatformMismatchError, or an Error if a blob is missing. */
export const readImage = async (
  directory: string,
  digest: string,
  platform?: string,
): Promise<Image> => {
  const image = await followIndexes(
    await readManifest(directory, digest),
    (entry) => readManifest(directory, entry.digest),
    platform,
  )

  for (const blob of image.blobs) {
    if ((await findFileSize(blobPath(directory, blob.digest))) !== blob.size) {
      throw new Error(`the part ${blob.digest} is missing or damaged`)
    }
  }

  return image
}

/**
 * Provides a temporary directory on the same disk, and deletes those that killed processes left.
 */
export const withScratchDirectory = async <T>(
  directory: string,
  work: (scratch: string) => Promise<T>,
): Promise<T> => {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  await removeAbandonedTempFiles(join(directory, 'scratch'))

  const scratch = await mkdtemp(generateTempPath(join(directory, 'scratch')))
  try {
    return await work(scratch)
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}
