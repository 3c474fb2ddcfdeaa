// Downloads a bundle's binaries from the official releases that bundle.yaml pins (plain files,
// archives or container images), and stores them in the cache. from-modules.ts compiles them
// instead.

import { chmod, copyFile, link, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { discardError } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import { layerPath, splitIntoLayers } from './base-layers.js'
import type { Cache, ProduceOptions } from './cache.js'
import { computeCacheKey } from './cache-key.js'
import { download } from './download.js'
import type { HttpOptions, RetryOptions } from './http.js'
import type { ReleasePin } from './pins.js'
import { shownStep } from './progress.js'
import { listReleaseFiles, type ReleaseFile } from './release-files.js'
import { fillBinaryName } from './release-url.js'
import { runTaskGroup } from './task-group.js'
import { unpackFiles } from './unpack.js'

export interface ReleaseOptions extends ProduceOptions {
  retry?: RetryOptions
}

/** The name of the cache directory for a release's binaries. */
export const releaseLabel = ({ checksums: _, ...pin }: ReleasePin): string =>
  `${pin.name}-${computeCacheKey('release', pin)}`

/** Parallel downloads: enough to use the bandwidth, few enough for a server. */
const concurrency = 4

/**
 * Progress of all files: bytes on disk and the total. Layers of an image count only when their
 * download starts, because most binaries are in the last layer. A fast network delivers thousands
 * of chunks per second, so not every chunk is shown.
 */
class DownloadProgress {
  readonly #byFile = new Map<string, { done: number; total: number }>()
  #shownMs = 0

  constructor(readonly show: (done: number, total: number, note: string) => void) {}

  set({ name, digest, size }: ReleaseFile, done: number, total = size): void {
    this.#byFile.set(`${name} ${digest}`, { done, total: Math.max(done, total) })
    if (done > 0 && done < total && performance.now() - this.#shownMs < 100) return

    this.#shownMs = performance.now()
    const files = [...this.#byFile.values()]
    this.show(
      files.reduce((sum, file) => sum + file.done, 0),
      files.reduce((sum, file) => sum + file.total, 0),
      name,
    )
  }
}

/**
 * Returns the path of every binary and downloads those that the cache does not contain. Each file
 * is compared with the digest of its pin. Interrupted downloads are resumed. Throws digest-mismatch
 * and download-failed.
 */
export const downloadReleases = async (
  cache: Cache,
  pins: readonly ReleasePin[],
  emit: Emit,
  options: ReleaseOptions,
  { step = 'bundle/programs', title = 'binaries from releases' } = {},
): Promise<Record<string, string>> => {
  const missing = pins.filter((pin) => !cache.find(releaseLabel(pin)))
  await shownStep(
    emit,
    step,
    title,
    async (reportProgress) => {
      if (missing.length === 0) return

      const progress = new DownloadProgress((done, total, note) =>
        reportProgress(done, total, 'bytes', note),
      )
      reportProgress(0, 0, 'bytes', 'reading sizes')

      const queue = await runTaskGroup(options.signal, (signal) =>
        missing.map(async (pin) => ({
          pin,
          files: await listReleaseFiles(pin, { ...options, signal }),
        })),
      )

      for (const { pin, files } of queue) {
        for (const file of pin.image ? files.slice(0, 1) : files) progress.set(file, 0)
      }

      const runWorker = async (signal: AbortSignal): Promise<void> => {
        const fetchOptions = { ...options, signal }
        for (let release = queue.shift(); release; release = queue.shift()) {
          const { pin, files } = release
          await cache.produce(
            releaseLabel(pin),
            (outDir) => fetchRelease(cache, pin, files, outDir, progress, fetchOptions),
            fetchOptions,
          )
        }
      }

      await runTaskGroup(options.signal, (signal) =>
        Array.from({ length: concurrency }, () => runWorker(signal)),
      )
    },
    options.signal,
  )

  const paths: Record<string, string> = {}
  for (const pin of pins) {
    for (const name of pin.programs) {
      paths[name] = join(cache.find(releaseLabel(pin)) ?? '', name)
    }
  }

  return paths
}

/**
 * Downloads are stored outside the temporary build directory, so that they can be resumed after a
 * killed build. The path includes the release name, because images share layers.
 */
const downloadPath = (cache: Cache, pin: ReleasePin, digest: string): string =>
  join(cache.root, 'downloads', `${pin.name}-${digest.replace(':', '-')}`)

/** Maps each binary's path in the archive to its destination on disk. */
const mapExtractionPaths = (pin: ReleasePin, outDir: string): Map<string, string> =>
  new Map(
    pin.programs.map((binary) => [fillBinaryName(pin.unpack ?? '', binary), join(outDir, binary)]),
  )

const fetchRelease = async (
  cache: Cache,
  pin: ReleasePin,
  files: readonly ReleaseFile[],
  outDir: string,
  progress: DownloadProgress,
  options: HttpOptions,
): Promise<void> => {
  const missing = mapExtractionPaths(pin, outDir)
  const baseArchive = join(outDir, 'base.tar')
  if (pin.base) missing.set(pin.base, baseArchive)

  // Keep all layers of an image on which quorate builds other images.
  const keepsLayers = pin.image !== undefined && pin.baseOf !== undefined
  for (const [i, file] of files.entries()) {
    const to = downloadPath(cache, pin, file.digest)
    await download({
      ...options,
      ...file,
      to,
      onBytes: (done, total) => progress.set(file, done, total || file.size),
    })

    const [binary = ''] = pin.programs
    if (!pin.unpack) {
      await link(to, join(outDir, binary)).catch((error: unknown) => {
        discardError(error)
        return copyFile(to, join(outDir, binary))
      })
    } else {
      // A binary may be in several layers. The top layer wins, and it comes first here.
      for (const path of await unpackFiles(to, missing, options.signal)) missing.delete(path)
    }

    if (keepsLayers) await rename(to, layerPath(outDir, files.length - 1 - i))
    else await rm(to)

    if (missing.size === 0 && !keepsLayers) break
  }

  // A missing base image is not an error: the images then take their files from Debian.
  const isBaseMissing = !pin.base || missing.delete(pin.base)
  if (!isBaseMissing) {
    await splitIntoLayers(baseArchive, outDir, options.signal)
  }

  const missingPaths = [...missing.keys()].join(', ')
  if (pin.unpack && missingPaths) {
    throw problemError('download-failed', {
      url: pin.image ?? pin.url ?? '',
      reason: `no ${missingPaths} in it`,
    })
  }

  for (const binary of pin.programs) await chmod(join(outDir, binary), 0o755)
}
