// Resolves the argument of `quorate image load`. It tries an archive file, then an image in the
// local Docker or podman (the "engines"), and then a registry.

import { constants } from 'node:fs'
import { copyFile, mkdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describeError } from '../base/describe-error.js'
import { fallBackTo } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { blobPath } from './blobs.js'
import { imageCacheDirectory } from './cache.js'
import { saveFromEngine } from './engines.js'
import { ensureSkopeo } from './install-skopeo.js'
import type { NamedImage } from './loaded.js'
import { defaultPlatform, listImageParts, PlatformMismatchError } from './manifest.js'
import { openPuller } from './pull.js'
import { PullError } from './pull-error.js'
import { readImageArchive } from './read-archive.js'
import {
  formatImageName,
  type ImageReference,
  isRegistryAllowed,
  parseImageName,
} from './reference.js'

export interface SourceOptions {
  /** The full name that the image gets instead of its own. */
  name?: string | undefined
  /** Default: `defaultPlatform`. */
  platform?: string | undefined
  emit: Emit
  signal: AbortSignal
  onProgress(doneBytes: number, totalBytes: number): void
}

const readFromArchive = async (
  source: string,
  path: string,
  directory: string,
  options: SourceOptions,
): Promise<NamedImage[]> => {
  const { size } = await stat(path)
  const entries = await readImageArchive(path, directory, {
    platform: options.platform,
    signal: options.signal,
    onProgress: (bytes) => options.onProgress(bytes, size),
  })

  // Entries without a name beside named ones are attestations or signatures.
  const imageEntries = entries.some(({ name }) => name)
    ? entries.filter(({ name }) => name)
    : entries
  const imagesByName = new Map<string, NamedImage>()
  const mismatches: PlatformMismatchError[] = []
  const usableNames = new Set<string | undefined>()

  for (const entry of imageEntries) {
    const image = await entry.read().catch((error: unknown) => {
      if (!(error instanceof PlatformMismatchError)) throw error
      mismatches.push(error)
    })
    if (!image) continue

    const name = options.name ?? entry.name
    if (name === undefined) throw problemError('image-without-name', { source })

    const existingImage = imagesByName.get(name)?.image
    if (existingImage && existingImage.top.digest !== image.top.digest) {
      throw problemError('image-name-ambiguous', { source, name })
    }
    if (name.includes('@') && !name.endsWith(image.top.digest)) {
      throw new Error(`its content does not have the digest of ${name}`)
    }

    imagesByName.set(name, { name, image })
    usableNames.add(entry.name)
  }

  // A name can have one entry per platform, so fail only if none of its entries matches.
  if (imageEntries.some(({ name }) => !usableNames.has(name))) {
    throw new PlatformMismatchError(
      [...new Set(mismatches.map(({ has }) => has))].join(', '),
      options.platform ?? defaultPlatform(),
    )
  }

  if (imagesByName.size === 0) throw new Error('it contains no image')

  return [...imagesByName.values()]
}

const readFromRegistry = async (
  reference: ImageReference,
  directory: string,
  options: SourceOptions,
): Promise<NamedImage[]> => {
  const { emit, signal, onProgress, platform } = options
  const allowed = process.env.QUORATE_REGISTRIES
  if (isRegistryAllowed(reference.registry, allowed)) await ensureSkopeo(emit)
  const onOffline = (name: string, reason: string): void =>
    emit({ type: 'note', level: 'warning', text: `${reason}; using ${name} from the cache` })

  const pull = openPuller({
    directory: imageCacheDirectory(),
    prefix: [],
    platform,
    signal,
    allowed,
    onOffline,
    onProgress,
  })

  const { image, complete } = await pull(reference)
  await complete

  for (const { digest } of listImageParts(image)) {
    await mkdir(dirname(blobPath(directory, digest)), { recursive: true })
    await copyFile(
      blobPath(imageCacheDirectory(), digest),
      blobPath(directory, digest),
      constants.COPYFILE_FICLONE,
    )
  }

  return [{ name: options.name ?? formatImageName(reference), image }]
}

const readByName = async (
  source: string,
  directory: string,
  options: SourceOptions,
): Promise<NamedImage[]> => {
  // A mistyped file must not be sent to a registry as a name.
  const reference = /\.(tar|tgz|gz|oci)$/.test(source) ? undefined : parseImageName(source)
  if (!reference) throw problemError('image-source-unknown', { source })

  const { emit, signal } = options
  const archive = join(directory, 'saved.tar')

  const onFailure = (engine: string, reason: string): void =>
    emit({
      type: 'note',
      level: 'warning',
      text: `${engine} could not look for ${source}: ${reason}`,
    })

  // Skip the engines for a name with a digest: they save an image without its original manifest, so
  // the digest would differ.
  const engine = reference.digest
    ? undefined
    : await saveFromEngine(source, archive, { signal, onFailure })

  emit({
    type: 'note',
    level: 'info',
    text: engine ? `${engine} has ${source}` : `asking ${reference.registry} for ${source}`,
  })

  if (!engine) return readFromRegistry(reference, directory, options)

  // podman calls an image that it has built localhost/NAME, but pods use the name that the user
  // knows.
  return readFromArchive(source, archive, directory, {
    ...options,
    name: options.name ?? formatImageName(reference),
  })
}

const asProblem = (source: string, error: unknown): ProblemError => {
  if (error instanceof ProblemError) return error

  const errorOptions = { cause: error }
  const reason = describeError(error)
  const mismatch = [error, (error as Error).cause].find(
    (candidate) => candidate instanceof PlatformMismatchError,
  )
  if (mismatch) {
    return problemError(
      'image-for-other-processor',
      { source, has: mismatch.has, needs: mismatch.needs },
      errorOptions,
    )
  }

  if (error instanceof PullError) {
    return problemError('image-not-pulled', { source, reason }, errorOptions)
  }

  const isFull = ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '')
  if (isFull) {
    return problemError('disk-full', { command: `read ${source}`, said: reason }, errorOptions)
  }

  return problemError('image-archive-invalid', { source, reason }, errorOptions)
}

/**
 * Reads the images of an archive, or one image of a local Docker, of podman or of a registry, into
 * an empty directory for blobs. Throws image-source-unknown, image-archive-invalid,
 * image-without-name, image-name-ambiguous, image-for-other-processor, image-not-pulled.
 */
export const readImageSource = async (
  source: string,
  directory: string,
  options: SourceOptions,
): Promise<NamedImage[]> => {
  try {
    const file = await stat(source).catch(fallBackTo(undefined))
    return await (file?.isFile()
      ? readFromArchive(source, source, directory, options)
      : readByName(source, directory, options))
  } catch (error) {
    options.signal.throwIfAborted()
    throw asProblem(source, error)
  }
}

/**
 * Like `readImageSource`, for nodes of several platforms: returns an entry for each image and
 * available platform. Missing platforms go to `onMissing`; throws only if all are missing.
 */
export const readImagesForPlatforms = async (
  source: string,
  directory: string,
  platforms: readonly string[],
  { onMissing, ...options }: SourceOptions & { onMissing(error: ProblemError): void },
): Promise<NamedImage[]> => {
  const allImages: NamedImage[] = []
  const platformErrors: ProblemError[] = []
  for (const platform of platforms) {
    try {
      const images = await readImageSource(source, directory, { ...options, platform })
      // A name has one digest on all nodes.
      const hasConflict = ({ name, image }: NamedImage): boolean =>
        allImages.some(
          (existing) => existing.name === name && existing.image.top.digest !== image.top.digest,
        )

      const conflict = images.find(hasConflict)
      if (conflict) throw problemError('image-name-ambiguous', { source, name: conflict.name })

      allImages.push(...images.map((image) => ({ ...image, platform })))
    } catch (error) {
      const isPlatformMissing =
        error instanceof ProblemError &&
        error.problem.code === problemCodes['image-for-other-processor']
      if (!isPlatformMissing) throw error

      platformErrors.push(error)
    }
  }

  if (allImages.length === 0) throw platformErrors[0]

  for (const error of platformErrors) onMissing(error)
  return allImages
}
