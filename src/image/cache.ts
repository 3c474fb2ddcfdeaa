import { lstat, mkdir, readdir, readFile, rm, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { sha256 } from '../base/sha256.js'
import { fallBackTo } from '../base/trace.js'
import { cacheRoot } from '../bundle/cache.js'
import { blobPath, readImage } from './blobs.js'
import { type Image, listImageParts } from './manifest.js'
import { formatImageName, type ImageReference, isDigest } from './reference.js'

/**
 * Directory of the images that this computer has pulled, shared by all labs. A file's mtime is the
 * time of its last use.
 */
export const imageCacheDirectory = (): string => join(cacheRoot(), 'images')

/** Files that no pull has used for this long are deleted when a lab starts. */
export const imageRetentionMs = 30 * 86_400_000

const tagPath = (directory: string, reference: ImageReference): string =>
  join(directory, 'tags', sha256(formatImageName(reference)))

/**
 * Returns the image that a name resolved to at its last pull. Returns undefined if a blob is
 * missing, so that a damaged image is pulled again.
 */
export const findCachedImage = async (
  directory: string,
  reference: ImageReference,
  platform?: string,
): Promise<Image | undefined> => {
  const digest =
    reference.digest ??
    (await readFile(tagPath(directory, reference), 'utf8').catch(fallBackTo(undefined)))
  return isDigest(digest)
    ? readImage(directory, digest, platform).catch(fallBackTo(undefined))
    : undefined
}

/** Records the use of a complete image, and the digest that its tag points to. */
export const recordPull = async (
  directory: string,
  reference: ImageReference,
  image: Image,
): Promise<void> => {
  const now = new Date()
  await Promise.all(
    listImageParts(image).map(({ digest }) => utimes(blobPath(directory, digest), now, now)),
  )
  if (reference.digest) return

  const path = tagPath(directory, reference)
  if ((await readFile(path, 'utf8').catch(fallBackTo(''))) === image.top.digest) {
    return utimes(path, now, now)
  }

  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await replaceFile(path, image.top.digest)
}

/** Deletes the files that were not used for `maxAgeMs`. Returns their size. */
export const pruneImageCache = async (
  directory: string,
  maxAgeMs: number,
  { dryRun = false } = {},
): Promise<{ bytes: number }> => {
  let bytes = 0
  for (const subdirectory of ['tags', 'blobs/sha256']) {
    for (const name of await readdir(join(directory, subdirectory)).catch(fallBackTo([]))) {
      const path = join(directory, subdirectory, name)
      const file = await lstat(path).catch(fallBackTo(undefined))
      if (!file || (maxAgeMs > 0 && Date.now() - file.mtimeMs < maxAgeMs)) continue

      if (!dryRun) await rm(path, { force: true })
      bytes += file.size
    }
  }

  return { bytes }
}
