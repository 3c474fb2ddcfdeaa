import { lstat, mkdir, readdir, readFile, rm, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { sha256 } from '../base/sha256.js'
import { fallBackTo } from '../base/trace.js'
import { cacheRoot } from '../bundle/cache.js'
import { blobPath, readImage } from './blobs.js'
import { type Image, partsOf } from './manifest.js'
import { fullName, isDigest, type Reference } from './reference.js'

/**
 * The images that this computer has pulled, for all labs. The time of a file is that of its last
 * use.
 */
export const imageCache = (): string => join(cacheRoot(), 'images')

/** Files that no pull has used for this long are deleted when a lab starts. */
export const unusedMs = 30 * 86_400_000

const tagPath = (directory: string, reference: Reference): string =>
  join(directory, 'tags', sha256(fullName(reference)))

/**
 * The image that a name had at its last pull. Undefined unless all of its parts are there, so that
 * a damaged one is pulled again.
 */
export const cachedImage = async (
  directory: string,
  reference: Reference,
  platform?: string,
): Promise<Image | undefined> => {
  const digest =
    reference.digest ??
    (await readFile(tagPath(directory, reference), 'utf8').catch(fallBackTo(undefined)))
  return isDigest(digest)
    ? readImage(directory, digest, platform).catch(fallBackTo(undefined))
    : undefined
}

/** Records the use of a complete image, and the content of its tag. */
export const recordPull = async (
  directory: string,
  reference: Reference,
  image: Image,
): Promise<void> => {
  const now = new Date()
  await Promise.all(
    partsOf(image).map(({ digest }) => utimes(blobPath(directory, digest), now, now)),
  )
  if (reference.digest) return

  const path = tagPath(directory, reference)
  if ((await readFile(path, 'utf8').catch(fallBackTo(''))) === image.top.digest) {
    return utimes(path, now, now)
  }

  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await replaceFile(path, image.top.digest)
}

/** Deletes the files that were not used for `forMs`. Returns their size. */
export const pruneImageCache = async (
  directory: string,
  forMs: number,
  { dryRun = false } = {},
): Promise<{ bytes: number }> => {
  let bytes = 0
  for (const part of ['tags', 'blobs/sha256']) {
    for (const name of await readdir(join(directory, part)).catch(fallBackTo([]))) {
      const path = join(directory, part, name)
      const file = await lstat(path).catch(fallBackTo(undefined))
      if (!file || (forMs > 0 && Date.now() - file.mtimeMs < forMs)) continue

      if (!dryRun) await rm(path, { force: true })
      bytes += file.size
    }
  }

  return { bytes }
}
