import { readFile, rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { fallBackTo } from '../base/trace.js'
import { blobPath, readManifest, sizeAt, writeBlob } from './blobs.js'
import { cachedImage, recordPull } from './cache.js'
import { followIndexes, type Image, type Manifest, requirePlatform } from './manifest.js'
import { asPullError, PullError } from './pull-error.js'
import { fullName, isAllowed, type Reference } from './reference.js'
import { type Client, fetchBlobs, fetchManifest } from './skopeo.js'

/** An image whose manifests are in the cache. */
export interface Pull {
  image: Image
  /** Resolves when its blobs are there, too. Rejects with a PullError. */
  complete: Promise<void>
}

export interface PullerOptions extends Client {
  /** Default: `ownPlatform`. */
  platform?: string | undefined
  /** The value of $QUORATE_REGISTRIES. */
  allowed: string | undefined
  /** Called when the cache answers for a registry that does not. */
  onOffline(name: string, reason: string): void
  onProgress?(doneBytes: number, totalBytes: number): void
}

/** If the cache has a tag, its registry gets this long to say whether it has changed. */
const timeoutMs = 8000

/** Callers with the same key share the work that is in progress. */
const shared = <T>(): ((key: string, work: () => Promise<T>) => Promise<T>) => {
  const running = new Map<string, Promise<T>>()
  return (key, work) => {
    const own = running.get(key) ?? work().finally(() => running.delete(key))
    running.set(key, own)
    return own
  }
}

/**
 * Returns a function that pulls an image into the cache, once for all callers. It asks the registry
 * what a tag means now; if there is no answer, the cache decides. It throws a PullError.
 */
export const openPuller = (options: PullerOptions): ((reference: Reference) => Promise<Pull>) => {
  const { folder, platform } = options
  const [oneLookup, oneDownload] = [shared<Pull>(), shared<void>()]

  const manifestOf = async (reference: Reference): Promise<Manifest> => {
    const known =
      reference.digest &&
      (await readManifest(folder, reference.digest).catch(fallBackTo(undefined)))
    if (known) return known

    const manifest = await fetchManifest(options, reference)
    await writeBlob(folder, manifest)
    return manifest
  }

  const download = async (reference: Reference, { blobs }: Image): Promise<void> => {
    const sizes = (): Promise<(number | undefined)[]> =>
      Promise.all(blobs.map(({ digest }) => sizeAt(blobPath(folder, digest))))

    const sum = (all: (number | undefined)[]): number =>
      all.reduce((total: number, one) => total + (one ?? 0), 0)

    const before = await sizes()
    if (blobs.some(({ size }, i) => before[i] !== size)) {
      // skopeo trusts every file that exists.
      for (const [i, { digest, size }] of blobs.entries()) {
        if (before[i] !== size) await rm(blobPath(folder, digest), { force: true })
      }
      await fetchBlobs(options, reference, async (unfinished) =>
        options.onProgress?.(
          unfinished + sum(await sizes().catch(fallBackTo([]))),
          sum(blobs.map(({ size }) => size)),
        ),
      )
    }

    if (blobs[0]?.mediaType?.endsWith('json')) {
      requirePlatform(await readFile(blobPath(folder, blobs[0].digest)), platform)
    }
  }

  const fromRegistry = async (reference: Reference): Promise<Pull> => {
    const image = await followIndexes(
      await manifestOf(reference),
      ({ digest }) => manifestOf({ ...reference, digest }),
      platform,
    )

    const own = { ...reference, digest: (image.manifests.at(-1) ?? image.top).digest }
    // The tag moves last, so that it always names a complete image.
    const complete = oneDownload(own.digest, () => download(own, image))
      .then(() => recordPull(folder, reference, image))
      .catch((error: unknown) => Promise.reject(asPullError(error)))

    // The caller may have stopped waiting. The next pull meets the same error.
    complete.catch(fallBackTo(undefined))
    return { image, complete }
  }

  return async (reference) => {
    const { registry } = reference
    if (!isAllowed(registry, options.allowed)) {
      throw new PullError('refused', `QUORATE_REGISTRIES does not allow ${registry}`)
    }

    const cached = reference.digest ? undefined : await cachedImage(folder, reference, platform)
    const fresh = oneLookup(fullName(reference), () => fromRegistry(reference))

    const late = async (): Promise<never> => {
      await sleep(timeoutMs, undefined, { ref: false })
      throw new PullError('failed', `${registry} did not answer within ${timeoutMs / 1000} s`)
    }

    try {
      return await (cached ? Promise.race([fresh, late()]) : fresh)
    } catch (thrown) {
      options.signal?.throwIfAborted()
      const error = asPullError(thrown)
      if (!cached || error.kind !== 'failed') throw error

      options.onOffline(fullName(reference), error.message)
      await recordPull(folder, reference, cached)
      return { image: cached, complete: Promise.resolve() }
    }
  }
}
