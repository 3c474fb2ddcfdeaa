// Gets a bundle's binaries into the cache from one of two sources: `releases` downloads the
// official builds, and `modules` compiles them from Go modules. Pins are the entries of
// bundle.yaml, and a label is the name of a directory in the cache.

import type { Emit } from '../model/event.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import type { Source } from './bundle.js'
import type { BundleSpec } from './bundle-spec.js'
import type { Cache } from './cache.js'
import { compileModules, moduleLabel } from './from-modules.js'
import { downloadReleases, type ReleaseOptions, releaseLabel } from './from-releases.js'
import { canCompile, readGoVersion } from './go-build.js'
import type { Pins } from './pins.js'
import { fetchPublishedDigest } from './release-files.js'
import { runTaskGroup } from './task-group.js'

export interface BundleBuildContext {
  cache: Cache
  /** The directory with bundle.yaml and the Go modules. */
  dir: string
  pins: Pins
  emit: Emit
  options: ReleaseOptions
  /** As in `BundleSpec`. */
  downloadDigests?: BundleSpec['downloadDigests']
}

/** Where the binaries of one source are in the cache, or will be. */
export interface BinaryLocations {
  source: Source
  /** Label of the artefact that contains each binary, by binary name. */
  labels: ReadonlyMap<string, string>
  /** As in `Bundle`. */
  downloadDigests?: Record<string, string> | undefined
}

/**
 * Selects the Go modules to compile and the releases to download. An optional add-on (`only`) that
 * has no release is compiled with either source, and a version that is not pinned is downloaded.
 */
const splitPins = (
  source: Source,
  { modules, releases, processor }: Pins,
): Pick<Pins, 'modules' | 'releases'> => {
  const releasedBinaries = releases.flatMap(({ programs }) => programs)
  const modulesToCompile = modules
    .filter(
      ({ only, programs }) =>
        source === 'modules' || (only && !programs.some(({ as }) => releasedBinaries.includes(as))),
    )
    .filter(({ module }) => module !== '')
  const unpinnedBinaries = listUnpinnedBinaries({ modules })

  return {
    modules: modulesToCompile.map((pin) => ({ ...pin, processor })),
    releases: releases.filter(
      ({ programs }) =>
        source === 'releases' || programs.some((name) => unpinnedBinaries.includes(name)),
    ),
  }
}

/** The binaries of the components whose versions are not pinned, other than Kubernetes. */
export const listUnpinnedBinaries = ({ modules }: Pick<Pins, 'modules'>): string[] =>
  modules
    .filter(({ module }) => module === '')
    .flatMap(({ programs }) => programs.map(({ as }) => as))

/** The pins of only the projects that these binaries belong to. */
export const selectProjects = (pins: Pins, names: readonly string[]): Pins => ({
  ...pins,
  modules: pins.modules.filter(({ programs }) => programs.some(({ as }) => names.includes(as))),
  releases: pins.releases.filter(({ programs }) => programs.some((name) => names.includes(name))),
})

/** Finds the digests that releases.sum lacks: the desired ones, or else the published ones. */
const resolveDigests = async (
  source: Source,
  { pins, options, downloadDigests }: BundleBuildContext,
): Promise<Record<string, string>> => {
  const digests: Record<string, string> = {}
  for (const { url, checksums } of splitPins(source, pins).releases) {
    if (!url || !checksums) continue
    digests[url] = downloadDigests?.[url] ?? (await fetchPublishedDigest(url, options, checksums))
  }

  return digests
}

/**
 * Computes the cache label of every binary. If modules must be compiled, can throw go-missing,
 * addon-needs-go and go-too-old.
 */
export const locateBinaries = async (
  source: Source,
  pins: Pins,
  dir: string,
): Promise<BinaryLocations> => {
  const { modules, releases } = splitPins(source, pins)
  const labels = new Map(
    releases.flatMap((pin) => pin.programs.map((name) => [name, releaseLabel(pin)] as const)),
  )
  if (modules.length === 0) return { source, labels }
  if (source === 'releases' && !(await canCompile())) {
    throw problemError('addon-needs-go', { names: modules.map(({ name }) => name).join(', ') })
  }

  const go = await readGoVersion()
  for (const pin of modules) {
    const label = await moduleLabel(dir, pin, go)
    for (const { as } of pin.programs) labels.set(as, label)
  }

  return { source, labels }
}

/**
 * Puts the binaries into the cache, from the first source that delivers them, and runs `use` at the
 * same time. If a source fails, `use` is aborted, and starts again with the next one. A file with a
 * wrong digest is an error, not a reason to try another source.
 */
export const withBinaries = async <T>(
  [source, ...fallbacks]: readonly [Source, ...Source[]],
  context: BundleBuildContext,
  use: (binaries: BinaryLocations, context: BundleBuildContext) => Promise<T>,
): Promise<T> => {
  const { cache, dir, emit, options } = context
  try {
    const downloadDigests = await resolveDigests(source, context)
    const pins = {
      ...context.pins,
      releases: context.pins.releases.map((pin) => {
        const digest = downloadDigests[pin.url ?? '']
        return digest ? { ...pin, digest } : pin
      }),
    }
    const binaries = { ...(await locateBinaries(source, pins, dir)), downloadDigests }

    const [result] = await runTaskGroup(options.signal, (signal) => {
      const taskOptions = { ...options, signal }
      const { modules, releases } = splitPins(source, pins)
      const compilation =
        modules.length > 0 ? compileModules(cache, dir, modules, emit, taskOptions) : undefined

      const download =
        releases.length > 0
          ? downloadReleases(
              cache,
              releases,
              emit,
              taskOptions,
              compilation && { step: 'bundle/releases' },
            )
          : undefined

      return [
        use(binaries, { ...context, options: taskOptions }),
        Promise.resolve(compilation),
        Promise.resolve(download),
      ] as const
    })

    return result
  } catch (error) {
    const [next, ...rest] = fallbacks
    const isDownloadFailure =
      error instanceof ProblemError && error.problem.code === problemCodes['download-failed']
    if (!next || !isDownloadFailure || options.signal?.aborted) throw error

    const { url = '' } = error.problem.data
    if (!(await canCompile())) {
      throw problemError('no-bundle-source', { url, reason: error.summary }, { cause: error })
    }

    const text = `${url}: ${error.summary}. Compiling the binaries instead, which takes minutes`
    emit({ type: 'note', level: 'warning', text })
    return withBinaries([next, ...rest], context, use)
  }
}
