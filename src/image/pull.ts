// Pulls container images into this computer's cache with skopeo, for a lab's registry mirror and
// for `quorate image load`.

import { readFile, rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { fallBackTo } from '../base/trace.js'
import { blobPath, findFileSize, readManifest, writeBlob } from './blobs.js'
import { findCachedImage, recordPull } from './cache.js'
import { followIndexes, type Image, type Manifest, requirePlatform } from './manifest.js'
import { asPullError, PullError } from './pull-error.js'
import { formatImageName, type ImageReference, isRegistryAllowed } from './reference.js'
import { fetchBlobs, fetchManifest, type SkopeoClient } from './skopeo.js'

/** An image whose manifests are in the cache. */
export interface Pull {
  image: Image
  /** Resolves when its blobs are there, too. Rejects with a PullError. */
  complete: Promise<void>
}

export interface PullerOptions extends SkopeoClient {
  /** Default: `defaultPlatform`. */
  platform?: string | undefined
  /** The value of $QUORATE_REGISTRIES. */
  allowed: string | undefined
  /** Called when the cached image is used because the registry is unavailable. */
  onOffline(name: string, reason: string): void
  onProgress?(doneBytes: number, totalBytes: number): void
}

/** How long to wait for the registry to resolve a tag that is already cached. */
const tagLookupTimeoutMs = 8000

/** Callers with the same key share the work that is in progress. */
const createSingleFlight = <T>(): ((key: string, work: () => Promise<T>) => Promise<T>) => {
  const inFlight = new Map<string, Promise<T>>()
  return (key, work) => {
    const promise = inFlight.get(key) ?? work().finally(() => inFlight.delete(key))
    inFlight.set(key, promise)
    return promise
  }
}

/**
 * Returns a function that pulls an image into the cache; concurrent callers share a pull. It
 * resolves a tag at the registry, and falls back to the cache if the registry is unavailable. It
 * throws a PullError.
 */
export const openPuller = (
  options: PullerOptions,
): ((reference: ImageReference) => Promise<Pull>) => {
  const { directory, platform } = options
  const shareLookup = createSingleFlight<Pull>()
  const shareDownload = createSingleFlight<void>()

  const getManifest = async (reference: ImageReference): Promise<Manifest> => {
    const cachedManifest =
      reference.digest &&
      (await readManifest(directory, reference.digest).catch(fallBackTo(undefined)))
    if (cachedManifest) return cachedManifest

    const manifest = await fetchManifest(options, reference)
    await writeBlob(directory, manifest)
    return manifest
  }

  const download = async (reference: ImageReference, { blobs }: Image): Promise<void> => {
    const readSizes = (): Promise<(number | undefined)[]> =>
      Promise.all(blobs.map(({ digest }) => findFileSize(blobPath(directory, digest))))

    const sum = (values: (number | undefined)[]): number =>
      values.reduce((total: number, value) => total + (value ?? 0), 0)

    const cachedSizes = await readSizes()
    if (blobs.some(({ size }, i) => cachedSizes[i] !== size)) {
      // skopeo trusts every file that exists, so delete those with the wrong size first.
      for (const [i, { digest, size }] of blobs.entries()) {
        if (cachedSizes[i] !== size) await rm(blobPath(directory, digest), { force: true })
      }
      await fetchBlobs(options, reference, async (partialBytes) =>
        options.onProgress?.(
          partialBytes + sum(await readSizes().catch(fallBackTo([]))),
          sum(blobs.map(({ size }) => size)),
        ),
      )
    }

    // The first blob is the image configuration, which names the platform.
    if (blobs[0]?.mediaType?.endsWith('json')) {
      requirePlatform(await readFile(blobPath(directory, blobs[0].digest)), platform)
    }
  }

  const pullFromRegistry = async (reference: ImageReference): Promise<Pull> => {
    const image = await followIndexes(
      await getManifest(reference),
      ({ digest }) => getManifest({ ...reference, digest }),
      platform,
    )

    const platformReference = { ...reference, digest: (image.manifests.at(-1) ?? image.top).digest }
    // The tag is updated last, so that it always names a complete image.
    const complete = shareDownload(platformReference.digest, () =>
      download(platformReference, image),
    )
      .then(() => recordPull(directory, reference, image))
      .catch((error: unknown) => Promise.reject(asPullError(error)))

    // Avoids an unhandled rejection if the caller has stopped waiting. The next pull meets the same
    // error.
    complete.catch(fallBackTo(undefined))
    return { image, complete }
  }

  return async (reference) => {
    const { registry } = reference
    if (!isRegistryAllowed(registry, options.allowed)) {
      throw new PullError('refused', `QUORATE_REGISTRIES does not allow ${registry}`)
    }

    const cached = reference.digest
      ? undefined
      : await findCachedImage(directory, reference, platform)
    const lookup = shareLookup(formatImageName(reference), () => pullFromRegistry(reference))

    const failAfterTimeout = async (): Promise<never> => {
      await sleep(tagLookupTimeoutMs, undefined, { ref: false })
      throw new PullError(
        'failed',
        `${registry} did not respond within ${tagLookupTimeoutMs / 1000} s`,
      )
    }

    try {
      return await (cached ? Promise.race([lookup, failAfterTimeout()]) : lookup)
    } catch (thrown) {
      options.signal?.throwIfAborted()
      const error = asPullError(thrown)
      if (!cached || error.kind !== 'failed') throw error

      options.onOffline(formatImageName(reference), error.message)
      await recordPull(directory, reference, cached)
      return { image: cached, complete: Promise.resolve() }
    }
  }
}
