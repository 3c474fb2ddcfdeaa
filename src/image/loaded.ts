// A cluster's local store of "loaded" images: those that the user added with `quorate image load`,
// and that quorate copies to every node.

import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { moveIntoPlace, replaceFile } from '../base/atomic-file.js'
import { groupBy } from '../base/group-by.js'
import { discardError } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { blobPath, findFileSize } from './blobs.js'
import { defaultPlatform, type Image, listImageParts } from './manifest.js'
import {
  formatImageName,
  type ImageReference,
  isDigest,
  nameByDigest,
  normalizeImageName,
} from './reference.js'

/** An image that every node of a cluster gets. Its blobs are stored beside images.json. */
export interface LoadedImage {
  /** The full name: docker.io/library/nginx:latest. */
  name: string
  digest: string
  sizeBytes: number
  /** The digests of its files, from the top manifest to the layers. */
  parts: string[]
  /** Such as linux/amd64. */
  platforms: string[]
}

export interface LoadedImageList {
  images: LoadedImage[]
  /**
   * Names of removed images, kept so that they can later be deleted from nodes that were
   * unreachable.
   */
  removed: string[]
}

const listPath = (directory: string): string => join(directory, 'images.json')

/** Whether an image was ever loaded. */
export const hasLoadedImages = (directory: string): boolean => existsSync(listPath(directory))

/** Reads a cluster's list of loaded images. Throws image-store-damaged. */
export const readLoadedImages = async (directory: string): Promise<LoadedImageList> => {
  try {
    const { images, removed } = JSON.parse(
      await readFile(listPath(directory), 'utf8'),
    ) as LoadedImageList
    const isName = (name: string): boolean => normalizeImageName(name) === name
    const isValid = (image: LoadedImage): boolean =>
      isName(image.name) && [image.digest, ...image.parts].every(isDigest)

    if (!images.every(isValid) || !removed.every(isName)) {
      throw new Error('an entry is invalid')
    }

    // A list without platforms is from a release that supported only the local one.
    const local: Partial<LoadedImage> = { platforms: [defaultPlatform()] }
    return { images: images.map((image) => ({ ...local, ...image })), removed }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') {
      discardError(error)
      return { images: [], removed: [] }
    }

    throw problemError(
      'image-store-damaged',
      { folder: directory, reason: (error as Error).message },
      { cause: error },
    )
  }
}

/** The digest of the manifest with this name, if it belongs to a loaded image. */
export const findLoadedDigest = async (
  directory: string,
  reference: ImageReference,
): Promise<string | undefined> => {
  const { images } = await readLoadedImages(directory)
  const { digest } = reference
  const desiredName = formatImageName(reference)
  if (!digest) return images.find(({ name }) => name === desiredName)?.digest

  const isLoaded = images.some(
    ({ name, parts }) => parts.includes(digest) && nameByDigest(name, digest) === desiredName,
  )
  return isLoaded ? digest : undefined
}

/** Writes the list, then deletes the files that it does not need. */
const writeLoadedImages = async (directory: string, loaded: LoadedImageList): Promise<void> => {
  await replaceFile(listPath(directory), `${JSON.stringify(loaded, null, 2)}\n`)
  const neededDigests = new Set(loaded.images.flatMap(({ parts }) => parts))
  for (const name of await readdir(join(directory, 'blobs/sha256'))) {
    if (!neededDigests.has(`sha256:${name}`)) {
      await rm(join(directory, 'blobs/sha256', name), { force: true })
    }
  }
}

export interface NamedImage {
  name: string
  image: Image
  /** Default: `defaultPlatform`. A name can occur once for each platform. */
  platform?: string
}

/**
 * Moves images from a temporary directory on the same disk, and replaces those with the same names.
 * Requires the cluster lock.
 */
export const addLoadedImages = async (
  directory: string,
  sourceDirectory: string,
  namedImages: readonly NamedImage[],
): Promise<LoadedImage[]> => {
  const previous = await readLoadedImages(directory)
  for (const { digest } of namedImages.flatMap(({ image }) => listImageParts(image))) {
    await mkdir(dirname(blobPath(directory, digest)), { recursive: true, mode: 0o700 })
    // Images share layers, so the file may have moved already.
    if ((await findFileSize(blobPath(sourceDirectory, digest))) !== undefined) {
      await moveIntoPlace(blobPath(sourceDirectory, digest), blobPath(directory, digest))
    }
  }

  const addedImages = [...groupBy(namedImages, ({ name }) => name)].map(
    ([name, variants]): LoadedImage => {
      const parts = new Map(
        variants
          .flatMap(({ image }) => listImageParts(image))
          .map(({ digest, size }) => [digest, size]),
      )

      return {
        name,
        digest: variants[0]?.image.top.digest ?? '',
        sizeBytes: [...parts.values()].reduce((sum, size) => sum + size, 0),
        parts: [...parts.keys()],
        platforms: variants.map(({ platform = defaultPlatform() }) => platform),
      }
    },
  )

  const isUntouched = (name: string): boolean => !addedImages.some((image) => image.name === name)
  const images = [...previous.images.filter(({ name }) => isUntouched(name)), ...addedImages].sort(
    (a, b) => (a.name < b.name ? -1 : 1),
  )
  await writeLoadedImages(directory, { images, removed: previous.removed.filter(isUntouched) })

  return addedImages
}

/** Requires the cluster lock. */
export const removeLoadedImages = async (
  directory: string,
  names: readonly string[],
): Promise<void> => {
  const { images, removed } = await readLoadedImages(directory)
  await writeLoadedImages(directory, {
    images: images.filter(({ name }) => !names.includes(name)),
    removed: [...new Set([...removed, ...names])],
  })
}
