import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { moveIntoPlace, replaceFile } from '../base/atomic-file.js'
import { groupBy } from '../base/group-by.js'
import { discardError } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { blobPath, sizeAt } from './blobs.js'
import { type Image, ownPlatform, partsOf } from './manifest.js'
import { fullName, isDigest, nameByDigest, normalName, type Reference } from './reference.js'

/** An image that every node of a cluster gets. Its parts are in the same directory as the list. */
export interface LoadedImage {
  /** The full name: docker.io/library/nginx:latest. */
  name: string
  digest: string
  sizeBytes: number
  /** The digests of its files, from the top to the layers. */
  parts: string[]
  /**
   * Such as linux/amd64. Earlier releases had only that of their computer, and did not record it.
   */
  platforms?: string[]
}

export interface Loaded {
  images: LoadedImage[]
  /** Names of images that were removed. A machine that did not answer then still has them. */
  removed: string[]
}

const listPath = (directory: string): string => join(directory, 'images.json')

/** Whether an image was ever loaded. */
export const hasLoaded = (directory: string): boolean => existsSync(listPath(directory))

/** Throws image-store-damaged. */
export const readLoaded = async (folder: string): Promise<Loaded> => {
  try {
    const { images, removed } = JSON.parse(await readFile(listPath(folder), 'utf8')) as Loaded
    const isName = (name: string): boolean => normalName(name) === name
    if (
      !images.every(
        (image) => isName(image.name) && [image.digest, ...image.parts].every(isDigest),
      ) ||
      !removed.every(isName)
    ) {
      throw new Error('an entry is invalid')
    }

    return { images, removed }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') {
      discardError(error)
      return { images: [], removed: [] }
    }

    throw problemError(
      'image-store-damaged',
      { folder, reason: (error as Error).message },
      { cause: error },
    )
  }
}

/** The digest of the manifest with this name, if it belongs to a loaded image. */
export const findLoaded = async (
  directory: string,
  reference: Reference,
): Promise<string | undefined> => {
  const { images } = await readLoaded(directory)
  const { digest } = reference
  const desired = fullName(reference)
  if (!digest) return images.find(({ name }) => name === desired)?.digest

  return images.some(
    ({ name, parts }) => parts.includes(digest) && nameByDigest(name, digest) === desired,
  )
    ? digest
    : undefined
}

/** Writes the list, then deletes the files that it does not need. */
const writeLoaded = async (directory: string, loaded: Loaded): Promise<void> => {
  await replaceFile(listPath(directory), `${JSON.stringify(loaded, null, 2)}\n`)
  const needed = new Set(loaded.images.flatMap(({ parts }) => parts))
  for (const name of await readdir(join(directory, 'blobs/sha256'))) {
    if (!needed.has(`sha256:${name}`)) {
      await rm(join(directory, 'blobs/sha256', name), { force: true })
    }
  }
}

export interface NamedImage {
  name: string
  image: Image
  /** Default: `ownPlatform`. A name can occur once for each platform. */
  platform?: string
}

/**
 * Moves images from a temporary directory on the same disk, and replaces those with the same names.
 * Requires the lock of the cluster.
 */
export const addLoaded = async (
  directory: string,
  from: string,
  named: readonly NamedImage[],
): Promise<LoadedImage[]> => {
  const before = await readLoaded(directory)
  for (const { digest } of named.flatMap(({ image }) => partsOf(image))) {
    await mkdir(dirname(blobPath(directory, digest)), { recursive: true, mode: 0o700 })
    // Images share layers, so the file may have moved already.
    if ((await sizeAt(blobPath(from, digest))) !== undefined) {
      await moveIntoPlace(blobPath(from, digest), blobPath(directory, digest))
    }
  }

  const added = [...groupBy(named, ({ name }) => name)].map(([name, forms]): LoadedImage => {
    const parts = new Map(
      forms.flatMap(({ image }) => partsOf(image)).map(({ digest, size }) => [digest, size]),
    )

    return {
      name,
      digest: forms[0]?.image.top.digest ?? '',
      sizeBytes: [...parts.values()].reduce((sum, size) => sum + size, 0),
      parts: [...parts.keys()],
      platforms: forms.map(({ platform = ownPlatform() }) => platform),
    }
  })

  const isOther = (name: string): boolean => !added.some((one) => one.name === name)
  const images = [...before.images.filter(({ name }) => isOther(name)), ...added].sort((a, b) =>
    a.name < b.name ? -1 : 1,
  )
  await writeLoaded(directory, { images, removed: before.removed.filter(isOther) })

  return added
}

/** Requires the lock of the cluster. */
export const removeLoaded = async (directory: string, names: readonly string[]): Promise<void> => {
  const { images, removed } = await readLoaded(directory)
  await writeLoaded(directory, {
    images: images.filter(({ name }) => !names.includes(name)),
    removed: [...new Set([...removed, ...names])],
  })
}
