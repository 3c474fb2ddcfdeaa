import { chmod, copyFile, link, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { discardError } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import { layerPath, splitIntoLayers } from './base-layers.js'
import type { Cache, ProduceOptions } from './cache.js'
import { keyOf } from './digest.js'
import { download } from './download.js'
import type { HttpOptions, RetryOptions } from './http.js'
import type { ReleasePin } from './pins.js'
import { shownStep } from './progress.js'
import { type ReleaseFile, releaseFiles } from './release-files.js'
import { filled } from './release-url.js'
import { together } from './together.js'
import { unpackFiles } from './unpack.js'

export interface ReleaseOptions extends ProduceOptions {
  patience?: RetryOptions
}

/** Label of the programs of one release in the cache. */
export const releaseLabel = (pin: ReleasePin): string => `${pin.name}-${keyOf('release', pin)}`

/** Parallel downloads: enough to use the bandwidth, few enough for a server. */
const lanes = 4

/**
 * Progress of all files: bytes on disk and the total. Layers of an image count only when their
 * download starts, because most programs are in the last layer. A fast network delivers thousands
 * of chunks per second, so not every chunk is shown.
 */
class Bytes {
  readonly #of = new Map<string, { done: number; total: number }>()
  #shownMs = 0
  constructor(readonly show: (done: number, total: number, note: string) => void) {}
  set({ name, digest, size }: ReleaseFile, done: number, total = size): void {
    this.#of.set(`${name} ${digest}`, { done, total: Math.max(done, total) })
    if (done > 0 && done < total && performance.now() - this.#shownMs < 100) return

    this.#shownMs = performance.now()
    const all = [...this.#of.values()]
    this.show(
      all.reduce((sum, f) => sum + f.done, 0),
      all.reduce((sum, f) => sum + f.total, 0),
      name,
    )
  }
}

/**
 * Returns the path of every program and downloads those that the cache does not contain. Each file
 * is compared with the digest of its pin. Interrupted downloads are resumed. Throws digest-mismatch
 * and download-failed.
 */
export const programsFromReleases = async (
  cache: Cache,
  pins: readonly ReleasePin[],
  emit: Emit,
  options: ReleaseOptions,
  { step = 'bundle/programs', title = 'programs from releases' } = {},
): Promise<Record<string, string>> => {
  const missing = pins.filter((pin) => !cache.find(releaseLabel(pin)))
  await shownStep(
    emit,
    step,
    title,
    async (amount) => {
      if (missing.length === 0) return

      const bytes = new Bytes((done, total, note) => amount(done, total, 'bytes', note))
      amount(0, 0, 'bytes', 'reading sizes')

      const waiting = await together(options.signal, (signal) =>
        missing.map(async (pin) => ({
          pin,
          files: await releaseFiles(pin, { ...options, signal }),
        })),
      )

      for (const { pin, files } of waiting) {
        for (const file of pin.image ? files.slice(0, 1) : files) bytes.set(file, 0)
      }

      const lane = async (signal: AbortSignal): Promise<void> => {
        const fetched = { ...options, signal }
        for (let one = waiting.shift(); one; one = waiting.shift()) {
          const { pin, files } = one
          await cache.produce(
            releaseLabel(pin),
            (out) => fetchRelease(cache, pin, files, out, bytes, fetched),
            fetched,
          )
        }
      }

      await together(options.signal, (signal) => Array.from({ length: lanes }, () => lane(signal)))
    },
    options.signal,
  )

  const programs: Record<string, string> = {}
  for (const pin of pins) {
    for (const name of pin.programs) {
      programs[name] = join(cache.find(releaseLabel(pin)) ?? '', name)
    }
  }

  return programs
}

/**
 * Downloads are outside of the unfinished artefact, which is deleted after a killed build. Images
 * share layers, so each release has its own directory.
 */
const downloadPath = (cache: Cache, pin: ReleasePin, digest: string): string =>
  join(cache.root, 'downloads', `${pin.name}-${digest.replace(':', '-')}`)

/** Path in the archive, and destination on disk, of each program. */
const desiredOf = (pin: ReleasePin, out: string): Map<string, string> =>
  new Map(pin.programs.map((program) => [filled(pin.unpack ?? '', program), join(out, program)]))

const fetchRelease = async (
  cache: Cache,
  pin: ReleasePin,
  files: readonly ReleaseFile[],
  out: string,
  bytes: Bytes,
  options: HttpOptions,
): Promise<void> => {
  const missing = desiredOf(pin, out)
  const saved = join(out, 'base.tar')
  if (pin.base) missing.set(pin.base, saved)

  const keepsLayers = pin.image !== undefined && pin.baseOf !== undefined
  for (const [i, file] of files.entries()) {
    const to = downloadPath(cache, pin, file.digest)
    await download({
      ...options,
      ...file,
      to,
      onBytes: (done, total) => bytes.set(file, done, total || file.size),
    })

    const [program = ''] = pin.programs
    if (!pin.unpack) {
      await link(to, join(out, program)).catch((error: unknown) => {
        discardError(error)
        return copyFile(to, join(out, program))
      })
    }
    // A program may be in several layers. The uppermost layer counts, and it comes first here.
    else {
      for (const path of await unpackFiles(to, missing, options.signal)) missing.delete(path)
    }

    await (keepsLayers ? rename(to, layerPath(out, files.length - 1 - i)) : rm(to))
    if (missing.size === 0 && !keepsLayers) break
  }

  // Without it, the images take their files from Debian.
  if (pin.base && !missing.delete(pin.base)) await splitIntoLayers(saved, out, options.signal)
  const absent = [...missing.keys()].join(', ')
  if (pin.unpack && absent) {
    throw problemError('download-failed', {
      url: pin.image ?? pin.url ?? '',
      reason: `no ${absent} in it`,
    })
  }

  for (const program of pin.programs) await chmod(join(out, program), 0o755)
}
