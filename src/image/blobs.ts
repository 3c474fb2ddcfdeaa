import { mkdir, mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { besideOf, removeAbandoned, replaceFile } from '../base/atomic-file.js'
import { discardError } from '../base/trace.js'
import { followIndexes, type Image, largestManifest, type Manifest, parseManifest } from './manifest.js'

/** A folder with the parts of images has one file for each, named by its digest, as in the OCI image layout. A file is complete or absent. */
export const blobPath = (folder: string, digest: string): string => join(folder, 'blobs', digest.replace(':', '/'))

/** Undefined if the file does not exist. */
export const sizeAt = (path: string): Promise<number | undefined> =>
  stat(path).then(
    ({ size }) => size,
    (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
      discardError(error)
      return undefined
    },
  )

export const writeBlob = async (folder: string, { digest, bytes }: { digest: string; bytes: Buffer }): Promise<void> => {
  await mkdir(dirname(blobPath(folder, digest)), { recursive: true, mode: 0o700 })
  await replaceFile(blobPath(folder, digest), bytes)
}

/** Throws an Error if the manifest is missing or damaged. */
export const readManifest = async (folder: string, digest: string): Promise<Manifest> => {
  const size = await sizeAt(blobPath(folder, digest))
  if (size === undefined) throw new Error(`the manifest ${digest} is missing`)
  const manifest = size > largestManifest ? undefined : parseManifest(await readFile(blobPath(folder, digest)))
  if (manifest?.digest !== digest) throw new Error(`the manifest ${digest} is damaged`)
  return manifest
}

/** Throws OtherPlatform, or an Error if a part is missing. */
export const readImage = async (folder: string, digest: string, platform?: string): Promise<Image> => {
  const image = await followIndexes(await readManifest(folder, digest), (entry) => readManifest(folder, entry.digest), platform)
  for (const blob of image.blobs)
    if ((await sizeAt(blobPath(folder, blob.digest))) !== blob.size) throw new Error(`the part ${blob.digest} is missing or damaged`)
  return image
}

/** Provides a temporary folder on the same disk, and deletes those that killed processes left. */
export const withScratch = async <T>(folder: string, work: (scratch: string) => Promise<T>): Promise<T> => {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await removeAbandoned(join(folder, 'scratch'))
  const scratch = await mkdtemp(besideOf(join(folder, 'scratch')))
  try {
    return await work(scratch)
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}
